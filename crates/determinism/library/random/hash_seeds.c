// Replaces the keys of Rust's hash maps in a secondary thread that reads a request.
//
// Rust draws these keys once in each thread, keeps them in a thread-local variable, and adds 1 to the first key
// for each new map. The order of a map thus depends on which thread of a pool has served which requests. An
// existing map has its own copy of the keys. Threads that read no request keep their keys, because a background
// worker runs beside different requests in a replay.
#include "hash_seeds.h"

#include <string.h>

#include "../process/callers.h"
#include "streams.h"

enum { MAX_OBJECTS = 8 };

static __thread __attribute__((tls_model("initial-exec"))) struct {
    uint64_t request; // the last request that this thread has read
    /// This thread's thread-local storage in each program or library that contains Rust's standard library.
    struct seeded {
        uint64_t *storage, *end;
        uint64_t keys[2]; // as this library last set them
    } objects[MAX_OBJECTS];
    int count;
} thread;

static void derive_keys(struct page *page, uint64_t keys[2]) {
    for (int i = 0; i < 2; i++) keys[i] = derive(page, UINT64_MAX, i);
}

/// Returns true if `caller` is in Rust code. Derived keys repeat within a request, so no other caller may get
/// them.
static int is_rust(void *caller) {
    static void *_Atomic known;
    if (caller != known && !object_has_text(caller, "RUST_BACKTRACE")) return 0;
    known = caller;
    return 1;
}

void note_hash_seed(struct page *page, void *buffer, size_t length, void *caller) {
    struct seeded new;
    if (!HAS(page->behavior, HASH_SEEDS) || length != sizeof new.keys || !is_rust(caller)) return;
    if (thread.request == request_of(page)) derive_keys(page, new.keys), memcpy(buffer, new.keys, length);
    memcpy(new.keys, buffer, length);
    size_t size;
    if (thread.count == MAX_OBJECTS || !(new.storage = thread_storage(caller, &size))) return;
    new.end = new.storage + size / sizeof *new.storage;
    thread.objects[thread.count++] = new;
}

/// Finds Rust's thread-local variable by its value, of which 96 secret bits must match, and stores new keys in
/// it.
static void replace_keys(struct page *page, struct seeded *object) {
    for (uint64_t *at = object->storage; at + 1 < object->end; at++) {
        if (at[1] != object->keys[1] || at[0] - object->keys[0] > UINT32_MAX) continue;
        derive_keys(page, object->keys);
        memcpy(at, object->keys, sizeof object->keys);
        return;
    }
}

void renew_hash_seeds(struct page *page) {
    thread.request = request_of(page);
    for (int i = 0; i < thread.count; i++) replace_keys(page, &thread.objects[i]);
}
