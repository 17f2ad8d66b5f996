// System calls, and the functions of the C library that ours stand before.
//
// Only names are used that glibc and musl both have, so that one file serves both.
#pragma once
#include <errno.h>
#include <sys/syscall.h>

#define PUBLIC __attribute__((visibility("default")))

/// Defines a function that replaces the C library's. The C name differs from the symbol, so that the
/// declarations and macros of the headers, which vary between C libraries, do not apply to it.
#define WRAP(type, name, ...)                              \
    PUBLIC type wrap_##name(__VA_ARGS__) __asm__(#name); \
    type wrap_##name(__VA_ARGS__)

/// A function that a program would get without this library.
struct original {
    const char *name;
    void *address;
};

/// Fills in the address and returns it; NULL if no library loaded after this one has the function.
void *resolve(struct original *original);

/// Resolves every use of ORIGINAL, so that no signal handler or forked child needs the loader's lock.
void resolve_all(void);

/// The first definition of a function in the process, or NULL.
void *find_anywhere(const char *name);

/// The same for a variable, with its size.
void *find_variable(const char *name, unsigned long *size);

/// Whether one loaded object defines a function.
struct dl_phdr_info;
int defines(struct dl_phdr_info *object, const char *name);

/// Whether the constants of the program or library with the code at `caller` contain a text.
int object_has_text(void *caller, const char *text);

/// Whether that program or library exports a function.
int object_exports(void *caller, const char *name);

/// This thread's thread-local variables in that program or library, with their size, or NULL.
void *thread_storage(void *caller, unsigned long *size);

/// The path by which this library was loaded.
const char *own_path(void);

/// The function that WRAP replaced.
#define ORIGINAL(name) LOOK_UP(#name, wrap_##name)
#define LOOK_UP(symbol, like)                                                                   \
    ({                                                                                          \
        static struct original entry __attribute__((section("originals"), used)) = {symbol, 0}; \
        (__typeof__(&like))(entry.address ? entry.address : resolve(&entry));                   \
    })

/// A system call as the kernel sees it: an error is a small negative number.
static inline long kernel(long number, long a, long b, long c, long d, long e, long f) {
#if defined(__x86_64__)
    long result;
    register long r10 __asm__("r10") = d;
    register long r8 __asm__("r8") = e;
    register long r9 __asm__("r9") = f;
    __asm__ volatile("syscall"
                     : "=a"(result)
                     : "a"(number), "D"(a), "S"(b), "d"(c), "r"(r10), "r"(r8), "r"(r9)
                     : "rcx", "r11", "memory");
    return result;
#elif defined(__aarch64__)
    register long x8 __asm__("x8") = number;
    register long x0 __asm__("x0") = a;
    register long x1 __asm__("x1") = b;
    register long x2 __asm__("x2") = c;
    register long x3 __asm__("x3") = d;
    register long x4 __asm__("x4") = e;
    register long x5 __asm__("x5") = f;
    __asm__ volatile("svc 0"
                     : "+r"(x0)
                     : "r"(x8), "r"(x1), "r"(x2), "r"(x3), "r"(x4), "r"(x5)
                     : "memory");
    return x0;
#else
#error "Byzantine runs on x86-64 and arm64."
#endif
}

/// Converts the result of `kernel` to the C library's convention.
static inline long with_errno(long result) {
    if (result >= 0 || result <= -4096) return result;
    errno = -result;
    return -1;
}
