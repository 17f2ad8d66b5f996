// Copies a Java class file, and makes one method native or replaces one text constant in the copy.
#include "class_file.h"

#include <string.h>

enum { TEXT = 1, LONG = 5, DOUBLE = 6, NATIVE = 0x100, STRICT = 0x800 };

/// The bytes after the tag of each kind of constant, apart from text; 0 for an unknown kind.
static const uint8_t constant_sizes[] = {0, 0, 0, 4, 4, 8, 8, 2, 2, 4, 4, 4, 4, 0, 0, 3, 2, 4, 4, 2, 2};

/// After a failure, nothing more is read or written, and numbers read as 0.
struct copier {
    const uint8_t *in, *in_end;
    uint8_t *out, *out_end;
    int has_failed;
    /// The indexes of the constants that name the method.
    unsigned method, descriptor;
};

static const uint8_t *take(struct copier *copier, size_t count) {
    copier->has_failed |= count > (size_t)(copier->in_end - copier->in);
    if (copier->has_failed) return NULL;
    copier->in += count;
    return copier->in - count;
}

static void put(struct copier *copier, const void *bytes, size_t count) {
    copier->has_failed |= count > (size_t)(copier->out_end - copier->out);
    if (copier->has_failed) return;
    memcpy(copier->out, bytes, count);
    copier->out += count;
}

static void copy(struct copier *copier, size_t count) { put(copier, take(copier, count), count); }

static uint32_t take_number(struct copier *copier, int size) {
    const uint8_t *bytes = take(copier, size);
    uint32_t number = 0;
    for (int i = 0; bytes && i < size; i++) number = number << 8 | bytes[i];
    return number;
}

static uint32_t put_number(struct copier *copier, uint32_t number, int size) {
    for (int i = size - 1; i >= 0; i--) put(copier, &(uint8_t){number >> 8 * i}, 1);
    return number;
}

static uint32_t copy_number(struct copier *copier, int size) {
    return put_number(copier, take_number(copier, size), size);
}

static int equals(const uint8_t *text, size_t length, const char *wanted) {
    return text && wanted && strlen(wanted) == length && !memcmp(text, wanted, length);
}

static void copy_text(struct copier *copier, unsigned index, const struct class_change *change) {
    size_t length = take_number(copier, 2);
    const void *text = take(copier, length);
    if (equals(text, length, change->method)) copier->method = index;
    if (equals(text, length, change->descriptor)) copier->descriptor = index;
    if (equals(text, length, change->constant)) text = change->replacement, length = strlen(text);
    put_number(copier, length, 2);
    put(copier, text, length);
}

static void copy_constants(struct copier *copier, const struct class_change *change) {
    unsigned count = copy_number(copier, 2);
    for (unsigned index = 1; index < count && !copier->has_failed; index++) {
        unsigned tag = copy_number(copier, 1);
        if (tag == TEXT) copy_text(copier, index, change);
        else if (tag < sizeof constant_sizes && constant_sizes[tag]) copy(copier, constant_sizes[tag]);
        else copier->has_failed = 1;
        index += tag == LONG || tag == DOUBLE;
    }
}

/// Copies the fields or the methods. The changed method loses all its attributes: one is its code, and a native
/// method needs none of the others.
static void copy_members(struct copier *copier, int are_methods) {
    for (unsigned left = copy_number(copier, 2); left && !copier->has_failed; left--) {
        unsigned flags = take_number(copier, 2), name = take_number(copier, 2);
        unsigned descriptor = take_number(copier, 2), attributes = take_number(copier, 2);
        int is_changed = are_methods && name && name == copier->method && descriptor == copier->descriptor;
        put_number(copier, is_changed ? (flags | NATIVE) & ~STRICT : flags, 2);
        put_number(copier, name, 2);
        put_number(copier, descriptor, 2);
        put_number(copier, is_changed ? 0 : attributes, 2);
        const uint8_t *first = copier->in;
        for (; attributes && take(copier, 2); attributes--) take(copier, take_number(copier, 4));
        if (!is_changed) put(copier, first, copier->in - first);
    }
}

size_t rewrite_class(const uint8_t *in, size_t length, const struct class_change *change, uint8_t *out,
                     size_t room) {
    enum { VERSION = 4, FLAGS_AND_NAMES = 6 };
    struct copier copier = {.in = in, .in_end = in + length, .out = out, .out_end = out + room};
    if (copy_number(&copier, 4) != 0xcafebabe) return 0;
    copy(&copier, VERSION);
    copy_constants(&copier, change);
    copy(&copier, FLAGS_AND_NAMES);
    copy(&copier, 2 * copy_number(&copier, 2));
    copy_members(&copier, 0);
    copy_members(&copier, 1);
    copy(&copier, copier.in_end - copier.in);
    return copier.has_failed ? 0 : copier.out - out;
}
