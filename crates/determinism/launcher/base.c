// The entry point, and what the launcher has in place of a C library.
#include "base.h"

#include <elf.h>
#include <signal.h>
#include <time.h>

char **environment;

#if defined(__x86_64__)
__asm__(".text\n.globl _start\n_start: xor %ebp, %ebp\n mov %rsp, %rdi\n call enter\n");
#else
__asm__(".text\n.globl _start\n_start: mov x29, #0\n mov x0, sp\n bl enter\n");
#endif

void relocate(void) {
    extern HIDDEN Elf64_Dyn _DYNAMIC[];
    extern HIDDEN char __ehdr_start[];
    uintptr_t base = (uintptr_t)__ehdr_start, table = 0, size = 0;
    for (const Elf64_Dyn *entry = _DYNAMIC; entry->d_tag != DT_NULL; entry++) {
        if (entry->d_tag == DT_RELA) table = entry->d_un.d_ptr;
        if (entry->d_tag == DT_RELASZ) size = entry->d_un.d_val;
    }
    const Elf64_Rela *entries = (void *)(base + table);
    for (size_t i = 0; i < size / sizeof *entries; i++)
        if (entries[i].r_info) *(uintptr_t *)(base + entries[i].r_offset) = base + entries[i].r_addend;
}

/// The kernel's stack holds the argument count, the arguments and the environment.
__attribute__((used)) _Noreturn void enter(long *stack) {
    relocate();
    char **arguments = (char **)(stack + 1), **inherited = arguments + stack[0] + 1;
    size_t count = 0;
    while (inherited[count]) count++;
    char *copy[count + 2];
    memcpy(copy, inherited, count * sizeof *copy);
    copy[count] = copy[count + 1] = NULL;
    environment = copy;
    quit(run(stack[0] ? arguments + 1 : arguments));
}

char *variable(const char *name) {
    for (char **entry = environment; *entry; entry++) {
        const char *rest = after(*entry, name);
        if (rest && *rest == '=') return (char *)rest + 1;
    }
    return NULL;
}

void say(const char *const *parts) {
    char line[2048];
    join(line, sizeof line, parts);
    size_t length = strlen(line);
    // File names may contain anything, and must not control a terminal or forge a log line.
    for (size_t i = 0; i < length; i++)
        if ((uint8_t)line[i] < ' ' || line[i] == 0x7f) line[i] = '?';
    line[length] = '\n';
    SYSTEM(write, 2, line, length + 1);
}

const char *error_text(long result) {
    static char other[32];
    char digits[DIGITS];
    switch (-result) {
    case EPERM: return "operation not permitted";
    case ENOENT: return "no such file or directory";
    case ENOEXEC: return "not an executable for this machine";
    case EACCES: return "permission denied";
    case EBUSY: return "resource busy";
    case EINVAL: return "invalid argument";
    case ENOTDIR: return "not a directory";
    case EROFS: return "read-only file system";
    case ENAMETOOLONG: return "name too long";
    case ELOOP: return "too many levels";
    }
    JOIN(other, "os error ", decimal(digits, -result));
    return other;
}

void quit(int code) {
    for (;;) SYSTEM(exit_group, code);
}

int64_t monotonic_ms(void) {
    struct timespec now = {0};
    SYSTEM(clock_gettime, CLOCK_MONOTONIC, &now);
    return now.tv_sec * 1000 + now.tv_nsec / 1000000;
}

uint64_t block_signals(uint64_t set) {
    uint64_t previous = 0;
    SYSTEM(rt_sigprocmask, SIG_SETMASK, &set, &previous, sizeof set);
    return previous;
}
