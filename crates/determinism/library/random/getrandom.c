// Replaces `getrandom` and the other functions that return random bytes.
#include "getrandom.h"

#include <sys/random.h>
#include <sys/types.h>

#include "../common/chacha.h"
#include "../common/system.h"
#include "../process/shared_page.h"
#include "../process/symbols.h"
#include "hash_seeds.h"
#include "streams.h"

// ---- The C library's functions ----

PUBLIC ssize_t getrandom(void *buffer, size_t length, unsigned flags) {
    enum { INSECURE = 4 };
    struct page *page = shared();
    if (page && buffer) {
        // Behavior V3: Rust seeds hash maps with this flag, once in each thread that a pool happens to start.
        int is_hash_seed = flags & INSECURE && HAS(page->behavior, RUNTIME_GENERATORS) && is_secondary();
        if (is_hash_seed) take_bytes(present(page), 1, buffer, length);
        else draw(page, buffer, length);
        if (is_hash_seed) note_hash_seed(page, buffer, length, __builtin_return_address(0));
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

// ---- OpenSSL's functions ----

PUBLIC int RAND_bytes(unsigned char *buffer, int length) {
    return length >= 0 && getrandom(buffer, length, 0) == length;
}
PUBLIC int RAND_priv_bytes(unsigned char *buffer, int length) { return RAND_bytes(buffer, length); }

// ---- The functions of other runtimes ----

/// Behavior V3: `std::random_device` of libstdc++, which would ask the processor.
WRAP(unsigned, _ZNSt13random_device9_M_getvalEv, void *device) {
    return shared_with(RUNTIME_GENERATORS) ? arc4random() : ORIGINAL(_ZNSt13random_device9_M_getvalEv)(device);
}

/// Java derives the order of `Map.of` and `Set.of` from this seed, or from the clock if the seed is 0.
PUBLIC int64_t JVM_GetRandomSeedForDumping(void) { return shared() ? 1 : 0; }
