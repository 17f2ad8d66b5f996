// Strings and memory. The compiler and library/common/owner.c call the standard names.
#include "base.h"

#undef strchr
#undef strrchr

void *memcpy(void *restrict to, const void *restrict from, size_t length) {
    // `volatile` keeps the compiler from replacing the loop with a call to this function.
    for (size_t i = 0; i < length; i++) ((volatile char *)to)[i] = ((const char *)from)[i];
    return to;
}

void *memset(void *to, int byte, size_t length) {
    for (size_t i = 0; i < length; i++) ((volatile char *)to)[i] = byte;
    return to;
}

int memcmp(const void *left, const void *right, size_t length) {
    const uint8_t *a = left, *b = right;
    for (size_t i = 0; i < length; i++)
        if (a[i] != b[i]) return a[i] - b[i];
    return 0;
}

size_t strlen(const char *text) {
    size_t length = 0;
    while (((const volatile char *)text)[length]) length++;
    return length;
}

int strcmp(const char *a, const char *b) {
    while (*a && *a == *b) a++, b++;
    return (uint8_t)*a - (uint8_t)*b;
}

char *strchr(const char *text, int wanted) {
    for (; *text != (char)wanted; text++)
        if (!*text) return NULL;
    return (char *)text;
}

char *strrchr(const char *text, int wanted) {
    const char *last = NULL;
    do
        if (*text == (char)wanted) last = text;
    while (*text++);
    return (char *)last;
}

const char *after(const char *text, const char *prefix) {
    for (; *prefix; text++, prefix++)
        if (*text != *prefix) return NULL;
    return text;
}

int join(char *out, size_t size, const char *const *parts) {
    size_t length = 0;
    int fits = 1;
    for (; *parts; parts++)
        for (const char *c = *parts; *c && (fits = length + 1 < size); c++) out[length++] = *c;
    out[length] = 0;
    return fits;
}

const char *decimal(char buffer[DIGITS], uint64_t number) {
    char *at = buffer + DIGITS - 1;
    *at = 0;
    do *--at = '0' + number % 10;
    while (number /= 10);
    return at;
}

uint64_t parse_decimal(const char *text) {
    uint64_t number = 0;
    for (; *text >= '0' && *text <= '9'; text++) number = number * 10 + (*text - '0');
    return number;
}
