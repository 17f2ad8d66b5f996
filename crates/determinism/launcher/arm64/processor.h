// What differs between processors, for arm64. ../x86_64/processor.h describes each name.
#pragma once
#include <elf.h>

#define PROCESSOR "arm64"
#define GO_ARCHITECTURE "arm64"
#define GO_OLDEST 22

/// The app of an earlier service has run without the agent, and must replay as it ran.
#define AGENT_FEATURE ARM64_LAUNCHER

#define GO_CLOCK_READER "runtime.walltime"
enum { GO_CLOCK_DEPTH = 1 };

/// Outside the vDSO that Go knows, its handlers expect the goroutine in x28, which the kernel's code may use.
enum { GO_ALLOWS_VDSO = 0 };

#define VDSO_PREFIX "__kernel_"
#define VDSO_VERSION "LINUX_2.6.39"
enum { VDSO_VERSION_HASH = 0x75fcb89 };

enum { ELF_MACHINE = EM_AARCH64, LARGEST_PAGE = 65536, INSTRUCTION_UNIT = 4, JUMP_LENGTH = 16 };

#define SYSCALL_INSTRUCTION "\x01\x00\x00\xd4"
#define RETURN_INSTRUCTION "\xc0\x03\x5f\xd6"
#define SHIFT_PATCH "\x41"

#define PROGRAM_COUNTER pc
#define STACK_POINTER sp
#define SYSCALL_RESULT regs[0]
#define SET_SYSCALL(to, number, a, b, c, d, e, f) \
    (to.regs[8] = number, to.regs[0] = a, to.regs[1] = b, to.regs[2] = c, to.regs[3] = d, to.regs[4] = e, to.regs[5] = f)
