// What the processes that watch an app have in common: their socket, and the text of /proc.
#pragma once
#include <stdint.h>
#include <string.h>

/// The most digits of a number.
enum { DIGITS = 20 };

/// Returns the new end of the text.
static inline char *append(char *end, const char *text) {
    size_t length = strlen(text);
    return (char *)memcpy(end, text, length + 1) + length;
}

static inline char *append_number(char *end, uint64_t number) {
    char digits[DIGITS + 1] = {0}, *first = digits + DIGITS;
    do *--first = '0' + number % 10;
    while (number /= 10);
    return append(end, first);
}

static inline uint64_t take_number(const char **text) {
    uint64_t number = 0;
    for (; **text >= '0' && **text <= '9'; ++*text) number = number * 10 + (**text - '0');
    return number;
}

/// Listens at the Unix socket whose name is the page's with a suffix. Returns its descriptor, or an error.
long listen_beside(const char *page, const char *suffix);

/// Closes every descriptor but `kept`, because a watcher must not keep the app's pipes and locks open. Returns
/// the new number of `kept`.
long close_all_but(long kept);
