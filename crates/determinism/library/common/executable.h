// Finds executables, and determines which of them need the launcher.
//
// Nothing here allocates or keeps state, so these functions may run between `vfork` and `exec`.
#pragma once
#include <limits.h>
#include <stddef.h>
#include <stdint.h>

struct bytes {
    const uint8_t *start;
    size_t length;
};

/// Returns the part of `whole` at `offset`, or an empty slice if that part is out of bounds.
static inline struct bytes slice(struct bytes whole, uint64_t offset, uint64_t length) {
    if (!whole.start || offset > whole.length || length > whole.length - offset)
        return (struct bytes){0};
    return (struct bytes){whole.start + offset, length};
}

/// Copies the bytes at `offset` into `*value`. Returns 0 if they are out of bounds.
#define READ_AT(whole, offset, value)                               \
    ({                                                              \
        struct bytes part_ = slice(whole, offset, sizeof *(value)); \
        if (part_.start) __builtin_memcpy(value, part_.start, sizeof *(value)); \
        part_.start != NULL;                                        \
    })

// ---- elf.c ----

enum program_kind {
    PROGRAM_OTHER,  // needs only the library, or is not a 64-bit ELF executable
    PROGRAM_STATIC, // has no dynamic loader
    PROGRAM_GO,     // static or not, its runtime bypasses the C library
};

struct program {
    enum program_kind kind;
    uint16_t machine;
    uint64_t entry;
    int has_loader;
};

struct section {
    struct bytes content; // empty if there is no such section
    uint64_t address;
};

/// Both functions accept any bytes, including malformed files.
struct program inspect_program(struct bytes file);
struct section find_section(struct bytes file, const char *name);

// ---- executable.c ----

/// Searches a PATH as a shell does, unless the name has a slash. Returns 0 or a negative error.
long find_executable(const char *name, const char *search, char path[PATH_MAX]);

/// Maps an executable file. Returns an empty slice if the file is unreadable, setuid or setgid.
struct bytes map_executable(const char *path);
void unmap_executable(struct bytes file);
