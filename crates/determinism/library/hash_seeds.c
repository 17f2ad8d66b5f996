// Rust draws the keys of its hash maps once in each thread, keeps them in a thread-local variable, and
// adds 1 to the first key for each new map. The order of a map thus depends on which thread of a pool
// has served which requests. So each request gives the same keys to all threads. A map that exists has
// its own copy of them.
#include "hash_seeds.h"

#include <string.h>

#include "system.h"

enum { MAX_SEEDED = 4096 };

/// One thread's variables in one program or library that has Rust's standard library.
static struct seeded {
    void *thread; // NULL in a free entry
    uint64_t *storage;
    size_t words;
    uint64_t keys[2]; // as last given
} seeded[MAX_SEEDED];

static _Atomic int used;
static __thread __attribute__((tls_model("initial-exec"))) int is_locking;

static void *own_thread(void) { return &is_locking; }

// ---- The lock, which keeps a thread from ending while its variables are written ----

static char is_locked;

static void lock(void) {
    is_locking = 1;
    while (__atomic_test_and_set(&is_locked, __ATOMIC_ACQUIRE))
        kernel(SYS_nanosleep, (long)(long[]){0, 50000}, 0, 0, 0, 0, 0);
}

static void unlock(void) {
    __atomic_clear(&is_locked, __ATOMIC_RELEASE);
    is_locking = 0;
}

// ---- Threads that end ----

static void forget_thread(void *thread) {
    lock();
    for (int i = 0; i < used; i++)
        if (seeded[i].thread == thread) seeded[i].thread = NULL;
    unlock();
}

static void forget_other_threads(void) {
    for (int i = 0; i < used; i++)
        if (seeded[i].thread != own_thread()) seeded[i].thread = NULL;
    unlock();
}

static unsigned ending;
static int (*set_value)(unsigned, void *);

/// Before glibc 2.34, these functions are in a library that not every program loads.
static int can_follow_threads(void) {
    if (set_value) return 1;
    int (*create_key)(unsigned *, void (*)(void *)) = find_anywhere("pthread_key_create");
    int (*at_fork)(void *, void *, void *, void *) = find_anywhere("__register_atfork") ?: find_anywhere("pthread_atfork");
    if (!create_key || !at_fork || create_key(&ending, forget_thread)) return 0;
    if (!at_fork(lock, unlock, forget_other_threads, NULL)) set_value = find_anywhere("pthread_setspecific");
    return set_value != NULL;
}

// ---- Keys ----

static void derive_keys(struct page *page, uint64_t keys[2]) {
    for (int i = 0; i < 2; i++) keys[i] = derive(page, UINT64_MAX, i);
}

/// Other callers must not get the same bytes twice.
static int is_rust(void *caller) {
    static void *_Atomic known;
    if (caller != known && !object_has_text(caller, "RUST_BACKTRACE")) return 0;
    known = caller;
    return 1;
}

int seed_hash_maps(struct page *page, void *buffer, size_t length, void *caller) {
    struct seeded entry = {.thread = own_thread()};
    if (!HAS(page->behavior, HASH_SEEDS) || length != sizeof entry.keys || !is_rust(caller)) return 0;
    derive_keys(page, entry.keys);
    memcpy(buffer, entry.keys, length);
    size_t size;
    if (!(entry.storage = thread_storage(caller, &size)) || !can_follow_threads()) return 1;
    entry.words = size / sizeof *entry.storage;
    if (set_value(ending, own_thread())) return 1;
    lock();
    int place = 0;
    while (place < used && seeded[place].thread) place++;
    if (place < MAX_SEEDED) seeded[place] = entry, used += place == used;
    unlock();
    return 1;
}

/// The variable is recognized by its value, of which 96 secret bits must match.
static void replace_keys(struct seeded *entry, const uint64_t keys[2]) {
    for (uint64_t *at = entry->storage; at + 1 < entry->storage + entry->words; at++) {
        if (at[1] != entry->keys[1] || at[0] - entry->keys[0] > UINT32_MAX) continue;
        for (int i = 0; i < 2; i++) at[i] = entry->keys[i] = keys[i];
        return;
    }
}

void renew_hash_seeds(struct page *page) {
    static _Atomic uint64_t renewed;
    // A signal handler may read while its thread has the lock.
    if (!used || page->starting || renewed == request_of(page) || is_locking) return;
    uint64_t keys[2];
    lock();
    uint64_t request = request_of(page);
    derive_keys(page, keys);
    for (int i = 0; i < used && renewed != request; i++)
        if (seeded[i].thread) replace_keys(&seeded[i], keys);
    renewed = request;
    unlock();
}
