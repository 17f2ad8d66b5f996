// All that a program takes for random: one stream of ChaCha20 for each request.
#include <string.h>
#include <sys/random.h>
#include <sys/types.h>

#include "page.h"
#include "system.h"

static uint32_t rotate(uint32_t word, int by) { return word << by | word >> (32 - by); }

static void quarter(uint32_t *s, int a, int b, int c, int d) {
    s[a] += s[b], s[d] = rotate(s[d] ^ s[a], 16);
    s[c] += s[d], s[b] = rotate(s[b] ^ s[c], 12);
    s[a] += s[b], s[d] = rotate(s[d] ^ s[a], 8);
    s[c] += s[d], s[b] = rotate(s[b] ^ s[c], 7);
}

/// The block function of RFC 8439, section 2.3, with a counter of 64 bits.
static void block(const uint8_t key[32], uint64_t counter, uint32_t out[16]) {
    uint32_t first[16] = {0x61707865, 0x3320646e, 0x79622d32, 0x6b206574};
    memcpy(first + 4, key, 32);
    memcpy(first + 12, &counter, 8);
    memcpy(out, first, 64);
    for (int round = 0; round < 10; round++) {
        for (int i = 0; i < 4; i++) quarter(out, i, 4 + i, 8 + i, 12 + i);
        for (int i = 0; i < 4; i++) quarter(out, i, 4 + (i + 1) % 4, 8 + (i + 2) % 4, 12 + (i + 3) % 4);
    }
    for (int i = 0; i < 16; i++) out[i] += first[i];
}

/// The high bits of a block's counter keep the uses of one key apart.
static const uint64_t SIDE_STREAM = 1ULL << 63, DERIVED = 1ULL << 62;

static int is_node;

__attribute__((constructor)) static void detect_node(void) {
    is_node = find_anywhere("node_module_register") != NULL;
}

/// Behavior V2: secondary threads share a second stream, so that what the main thread draws does not
/// depend on their timing. During a request this holds for Node.js only: in other runtimes the main
/// thread may be one of several that take turns to handle requests.
static int uses_side_stream(struct page *page) {
    if (page->behavior < BEHAVIOR_V2 || !(page->starting || is_node)) return 0;
    return kernel(SYS_gettid, 0, 0, 0, 0, 0, 0) != kernel(SYS_getpid, 0, 0, 0, 0, 0, 0);
}

uint64_t derive(struct page *page, uint64_t subject, uint32_t count) {
    uint32_t key[16], words[16];
    block(present(page)->key, DERIVED | count, key);
    block((uint8_t *)key, subject, words);
    return (uint64_t)words[0] << 32 | words[1];
}

/// Each call takes whole blocks: no two processes or threads ever get the same bytes.
void draw(struct page *page, void *buffer, size_t length) {
    struct moment *now = present(page);
    int is_side = uses_side_stream(page);
    _Atomic uint64_t *taken = is_side ? &now->side_blocks : &now->blocks;
    uint64_t counter = __atomic_fetch_add(taken, (length + 63) / 64, __ATOMIC_RELAXED);
    if (is_side) counter |= SIDE_STREAM;
    for (uint8_t *out = buffer; length > 0; counter++) {
        uint32_t words[16];
        size_t part = length < 64 ? length : 64;
        block(now->key, counter, words);
        memcpy(out, words, part);
        out += part, length -= part;
    }
}

// ---- The C library's functions ----

PUBLIC ssize_t getrandom(void *buffer, size_t length, unsigned flags) {
    struct page *page = shared();
    if (page && buffer) {
        draw(page, buffer, length);
        return length;
    }
    return with_errno(kernel(SYS_getrandom, (long)buffer, length, flags, 0, 0, 0));
}

PUBLIC int getentropy(void *buffer, size_t length) {
    if (length <= 256) return getrandom(buffer, length, 0) < 0 ? -1 : 0;
    errno = EIO;
    return -1;
}

PUBLIC void arc4random_buf(void *buffer, size_t length) { getrandom(buffer, length, 0); }

PUBLIC uint32_t arc4random(void) {
    uint32_t number;
    getrandom(&number, sizeof number, 0);
    return number;
}

PUBLIC uint32_t arc4random_uniform(uint32_t bound) { return (uint64_t)arc4random() * bound >> 32; }

// ---- OpenSSL's ----

PUBLIC int RAND_bytes(unsigned char *buffer, int length) {
    return length >= 0 && getrandom(buffer, length, 0) == length;
}
PUBLIC int RAND_priv_bytes(unsigned char *buffer, int length) { return RAND_bytes(buffer, length); }

/// From this Java makes the order of `Map.of` and `Set.of`; from the clock if it is 0.
PUBLIC int64_t JVM_GetRandomSeedForDumping(void) { return shared() ? 1 : 0; }
