// Defines the functions that replace those of the C library, and finds the originals.
#pragma once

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

/// Like `find_anywhere`, for a variable. Also stores the variable's size.
void *find_variable(const char *name, unsigned long *size);

/// Whether one loaded object defines a function.
struct dl_phdr_info;
int defines(struct dl_phdr_info *object, const char *name);

/// The path by which this library was loaded.
const char *own_path(void);

/// The function that WRAP replaced.
#define ORIGINAL(name) LOOK_UP(#name, wrap_##name)
#define LOOK_UP(symbol, like)                                                                   \
    ({                                                                                          \
        static struct original entry __attribute__((section("originals"), used)) = {symbol, 0}; \
        (__typeof__(&like))(entry.address ? entry.address : resolve(&entry));                   \
    })
