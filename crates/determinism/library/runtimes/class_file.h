// Rewrites a Java class file, as chapter 4 of the JVM specification defines it.
#pragma once
#include <stddef.h>
#include <stdint.h>

/// What to change. Each part is optional.
struct class_change {
    /// This method loses its code and becomes native.
    const char *method, *descriptor;
    /// This text constant is replaced, so that a call goes to another method of the same type.
    const char *constant, *replacement;
};

/// Writes the changed class to `out`, and returns its length: 0 if it is malformed or does not fit.
size_t rewrite_class(const uint8_t *in, size_t length, const struct class_change *change, uint8_t *out,
                     size_t room);
