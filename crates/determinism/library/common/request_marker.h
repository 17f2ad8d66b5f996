// Recognizes the head of a request in what a program reads.
#pragma once
#include <stddef.h>

/// What a program does after an answer, such as writing an audit record, still belongs to that
/// request. So the next one's moment is in force when the program reads its head, not when the
/// sidecar sends it: the sidecar puts `byzantine-time` first.
static const char marker[] = "\r\nbyzantine-time:";
enum { MARKER = sizeof marker - 1 };

/// Continues a search that has `matched` bytes of the marker, and returns how many it has then.
static inline int search(int matched, const char *data, size_t length) {
    for (size_t i = 0; i < length && matched < MARKER; i++) {
        char folded = data[i] | 0x20;
        matched = folded == (marker[matched] | 0x20) ? matched + 1 : folded == (marker[0] | 0x20);
    }
    return matched;
}
