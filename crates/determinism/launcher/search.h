// Searches the bytes of a program.
#pragma once
#include <string.h>

#include "../library/common/executable.h"

/// The bytes from the first occurrence of `wanted` on, or nothing.
static inline struct bytes find_bytes(struct bytes within, const void *wanted, size_t length) {
    for (size_t at = 0; at + length <= within.length; at++)
        if (within.start[at] == *(const uint8_t *)wanted && !memcmp(within.start + at, wanted, length))
            return slice(within, at, within.length - at);
    return (struct bytes){0};
}

static inline struct bytes from(struct bytes whole, uint64_t offset) {
    return slice(whole, offset, whole.length - offset);
}

static inline int has_prefix(struct bytes text, const char *prefix, size_t length) {
    return length <= text.length && !memcmp(text.start, prefix, length);
}

#define COUNT(array) (sizeof array / sizeof *array)
#define STARTS(name, literal) has_prefix(name, literal, sizeof literal - 1)
#define IS(name, literal) has_prefix(name, literal, sizeof literal)
