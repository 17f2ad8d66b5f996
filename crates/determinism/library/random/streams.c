// Selects the stream of random bytes for each draw, and draws from it. All streams are ChaCha20 with the key of
// the running request.
#include "streams.h"

#include "../common/chacha.h"
#include "../common/system.h"
#include "../process/symbols.h"
#include "timer_threads.h"

static int is_node, is_go, is_python;
static __thread __attribute__((tls_model("initial-exec"))) int is_main;

__attribute__((constructor)) static void detect_runtime(void) {
    is_node = find_anywhere("node_module_register") != NULL;
    is_python = find_anywhere("Py_IsInitialized") != NULL;
    is_go = find_anywhere("_cgo_topofstack") != NULL;
}

void become_main_thread(void) { is_main = 1; }

int is_secondary(void) {
    return !is_main && kernel(SYS_gettid, 0, 0, 0, 0, 0, 0) != kernel(SYS_getpid, 0, 0, 0, 0, 0, 0);
}

/// Behavior V2: secondary threads share the side stream, so that what the main thread draws does not depend on
/// their timing. During a request only Node.js keeps that separation: in other runtimes the main thread may be
/// one of several that take turns to handle requests. Go never uses the side stream, because a goroutine moves
/// between threads.
///
/// Behavior V3: during a request, threads that run on a timer use the side stream too.
int uses_side_stream(struct page *page) {
    if (!HAS(page->behavior, SECONDARY_THREADS) || is_go) return 0;
    if (page->starting || is_node) return is_secondary();
    return HAS(page->behavior, TIMER_THREADS) && runs_on_timer(page);
}

uint64_t derive(struct page *page, uint64_t subject, uint32_t count) {
    uint32_t key[16], words[16];
    block(present(page)->key, DERIVED | count, key);
    block((uint8_t *)key, subject, words);
    return (uint64_t)words[0] << 32 | words[1];
}

/// Behavior V3: draws from the stream for one length. A library may draw a seed or an ID once in each thread,
/// and so only on the replicas whose pool has picked a new thread. With a stream for each length, such a draw
/// does not shift draws of other lengths.
static void take_from(struct page *page, uint64_t stream, void *buffer, size_t length) {
    int is_starting = page->starting, place = page->running & 1;
    struct moment *now = is_starting ? &page->start : &page->requests[place];
    struct lengths *taken = is_starting ? &page->start_lengths : &page->request_lengths[place];
    uint64_t blocks = (length + 63) / 64;
    uint64_t counter = __atomic_fetch_add(&taken->blocks[stream], blocks, __ATOMIC_RELAXED);
    copy_blocks(now, BY_LENGTH | stream << 48 | counter, buffer, length);
}

/// Node.js, CPython and Go use no stream per length. The first two have no generator for each thread, and Go
/// has the launcher's streams.
void draw(struct page *page, void *buffer, size_t length) {
    int is_side = uses_side_stream(page);
    if (is_side || !HAS(page->behavior, RANDOM_PER_LENGTH) || is_node || is_python || is_go)
        take_bytes(present(page), is_side, buffer, length);
    else
        take_from(page, length < LENGTH_STREAMS ? length : 0, buffer, length);
}

/// Uses the streams for the lengths from 49 to 63 bytes, which apps rarely draw.
void draw_apart(struct page *page, void *buffer, size_t length) {
    enum { FIRST_STREAM = 49 };
    if (uses_side_stream(page)) take_bytes(present(page), 1, buffer, length);
    else take_from(page, FIRST_STREAM + length % (LENGTH_STREAMS - FIRST_STREAM), buffer, length);
}
