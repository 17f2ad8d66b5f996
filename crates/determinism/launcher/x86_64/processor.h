// What differs between processors, for x86-64. build.rs selects the directory.
#pragma once
#include <elf.h>

#define PROCESSOR "x86-64"
#define GO_ARCHITECTURE "amd64"
#define GO_OLDEST 19

/// The feature with which programs get the agent.
#define AGENT_FEATURE LAUNCHER

/// The function of the Go runtime that reads the wall clock, and how many calls it is below `time.now`.
#define GO_CLOCK_READER "time.now"
enum { GO_CLOCK_DEPTH = 0 };

/// Whether Go's signal handlers work in the kernel's vDSO when the agent has called it.
enum { GO_ALLOWS_VDSO = 1 };

#define VDSO_PREFIX "__vdso_"
#define VDSO_VERSION "LINUX_2.6"
enum { VDSO_VERSION_HASH = 0x3ae75f6 };

enum { ELF_MACHINE = EM_X86_64, LARGEST_PAGE = 4096, INSTRUCTION_UNIT = 1, JUMP_LENGTH = 14 };

#define SYSCALL_INSTRUCTION "\x0f\x05"
#define RETURN_INSTRUCTION "\xc3"

/// Replaces the byte at each of `go_time.shifts`, so that the shift is by 1.
#define SHIFT_PATCH "\x01"

/// Replaces each of `go_program.products` with `mov %rax, %rdx`. The halves of the product then cancel
/// out, so each map has the seed and offset 0.
#define PRODUCT_PATCH "\x48\x89\xc2"

/// Fields of `struct user_regs_struct`.
#define PROGRAM_COUNTER rip
#define STACK_POINTER rsp
#define SYSCALL_RESULT rax
#define SET_SYSCALL(to, number, a, b, c, d, e, f) \
    (to.rax = number, to.rdi = a, to.rsi = b, to.rdx = c, to.r10 = d, to.r8 = e, to.r9 = f)
