// Recognizes the head of a request in what a program reads.
#pragma once
#include <stddef.h>

/// The sidecar sends `byzantine-time` as the first header. A request's time and key take effect when the app
/// reads that header, not when the sidecar sends it, because work after a response, such as writing an audit
/// record, still belongs to the previous request.
static const char marker[] = "\r\nbyzantine-time:";
enum { MARKER = sizeof marker - 1 };

/// Continues a search that has already matched `matched` bytes of the marker. Returns the new number of matched
/// bytes, which is MARKER if the marker was found.
static inline int search(int matched, const char *data, size_t length) {
    for (size_t i = 0; i < length && matched < MARKER; i++) {
        char folded = data[i] | 0x20;
        matched = folded == (marker[matched] | 0x20) ? matched + 1 : folded == (marker[0] | 0x20);
    }
    return matched;
}
