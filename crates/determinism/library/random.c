// All that a program takes for random: one stream of ChaCha20 for each request.
#include <string.h>
#include <sys/random.h>
#include <sys/types.h>

#include "chacha.h"
#include "page.h"
#include "system.h"

static int is_node, is_go;

__attribute__((constructor)) static void detect_runtime(void) {
    is_node = find_anywhere("node_module_register") != NULL;
    is_go = find_anywhere("_cgo_topofstack") != NULL;
}

/// Behavior V2: secondary threads share a second stream, so that what the main thread draws does not
/// depend on their timing. During a request this holds for Node.js only: in other runtimes the main
/// thread may be one of several that take turns to handle requests.
/// In Go it never holds, because a goroutine moves between threads.
static int uses_side_stream(struct page *page) {
    if (page->behavior < BEHAVIOR_V2 || is_go || !(page->starting || is_node)) return 0;
    return kernel(SYS_gettid, 0, 0, 0, 0, 0, 0) != kernel(SYS_getpid, 0, 0, 0, 0, 0, 0);
}

uint64_t derive(struct page *page, uint64_t subject, uint32_t count) {
    uint32_t key[16], words[16];
    block(present(page)->key, DERIVED | count, key);
    block((uint8_t *)key, subject, words);
    return (uint64_t)words[0] << 32 | words[1];
}

void draw(struct page *page, void *buffer, size_t length) {
    take_bytes(present(page), uses_side_stream(page), buffer, length);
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
