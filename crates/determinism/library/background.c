// A timer fires during another request on each replica, so a file that it saves has no time on which
// the replicas agree. This tells its work from the request's. In doubt, work belongs to the request.
#include "background.h"

#include "files.h"
#include "system.h"
#include "timing.h"

/// Shorter waits are usually a request's own retries and pauses.
enum { SHORTEST_TIMER = 40 * NS_PER_MS };

/// The last request that has ended in this process: after its response, a timer of an event loop expired
/// while no other thread ran. The loop may hand the timer's work to any thread.
static _Atomic uint64_t ended;

static __thread __attribute__((tls_model("initial-exec"))) struct {
    uint64_t served; // the last request that it has read, or in which something has woken it
    uint64_t timed;  // the last other request in which its timer has expired
} thread;

void note_work(void) {
    struct page *page = shared_with(BACKGROUND_FILES);
    if (page) thread.served = request_of(page), thread.timed = 0;
}

void note_timer(enum wait_kind kind, int64_t ns) {
    struct page *page = ns >= SHORTEST_TIMER ? shared_with(BACKGROUND_FILES) : NULL;
    if (!page || page->starting) return;
    uint64_t request = request_of(page);
    int may_end = kind == WAIT_EVENTS && ended != request && page->answered == page->running;
    // Writes that are noticed late are still the request's.
    if (may_end && !is_other_thread_running()) settle_all(), ended = request;
    if (thread.served != request) thread.timed = request;
}

int is_background(struct page *page) { return ended == request_of(page) || thread.timed == request_of(page); }
