// Generates the streams of random bytes with ChaCha20, from the key of a request.
#pragma once
#include <string.h>

#include "page.h"

static inline uint32_t rotate(uint32_t word, int by) { return word << by | word >> (32 - by); }

static inline void quarter(uint32_t *s, int a, int b, int c, int d) {
    s[a] += s[b], s[d] = rotate(s[d] ^ s[a], 16);
    s[c] += s[d], s[b] = rotate(s[b] ^ s[c], 12);
    s[a] += s[b], s[d] = rotate(s[d] ^ s[a], 8);
    s[c] += s[d], s[b] = rotate(s[b] ^ s[c], 7);
}

/// The block function of RFC 8439, section 2.3, with a counter of 64 bits.
static inline void block(const uint8_t key[32], uint64_t counter, uint32_t out[16]) {
    uint32_t first[16] = {0x61707865, 0x3320646e, 0x79622d32, 0x6b206574};
    __builtin_memcpy(first + 4, key, 32);
    __builtin_memcpy(first + 12, &counter, 8);
    __builtin_memcpy(out, first, 64);
    for (int round = 0; round < 10; round++) {
        for (int i = 0; i < 4; i++) quarter(out, i, 4 + i, 8 + i, 12 + i);
        for (int i = 0; i < 4; i++) quarter(out, i, 4 + (i + 1) % 4, 8 + (i + 2) % 4, 12 + (i + 3) % 4);
    }
    for (int i = 0; i < 16; i++) out[i] += first[i];
}

/// The high bits of the block counter keep the different uses of one key apart.
static const uint64_t SIDE_STREAM = 1ULL << 63, DERIVED = 1ULL << 62, BY_LENGTH = 1ULL << 61;

/// Fills a buffer with the blocks from `counter` on.
static inline void copy_blocks(const struct moment *now, uint64_t counter, void *buffer, size_t length) {
    for (uint8_t *out = buffer; length > 0; counter++) {
        uint32_t words[16];
        size_t part = length < 64 ? length : 64;
        block(now->key, counter, words);
        memcpy(out, words, part);
        out += part, length -= part;
    }
}

/// Fills a buffer from the main stream, or from the side stream. Each call takes whole blocks, so no two
/// processes or threads get the same bytes.
static inline void take_bytes(struct moment *now, int is_side, void *buffer, size_t length) {
    _Atomic uint64_t *taken = is_side ? &now->side_blocks : &now->blocks;
    uint64_t counter = __atomic_fetch_add(taken, (length + 63) / 64, __ATOMIC_RELAXED);
    copy_blocks(now, is_side ? counter | SIDE_STREAM : counter, buffer, length);
}
