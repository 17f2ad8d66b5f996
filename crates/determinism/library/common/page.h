// What the sidecar and a program share: a file that both have mapped or open.
//
// The sidecar writes the first part, the program the second; `src/page.rs` knows the same offsets.
#pragma once
#include <stddef.h>
#include <stdint.h>

#include "behavior.h"

/// The time and the randomness that one request finds, and how much of them was used.
struct moment {
    int64_t time;              // that the wall clock shows, in milliseconds; 0: the real time
    int64_t stands;            // for how many milliseconds; then it runs on
    uint8_t key[32];           // of the stream of random bytes
    _Atomic uint64_t blocks;   // of the stream, taken so far
    union {
        _Atomic uint64_t looks;       // behavior V1: at the clock, so far
        _Atomic uint64_t side_blocks; // behavior V2: taken from the stream of secondary threads
    };
    _Atomic int64_t first;     // look at it, by the monotonic clock
};

enum { CREATION_COUNTERS = 256 };

/// The state of files/inodes.c.
struct numbering {
    _Atomic int64_t creating;                    // a lock
    _Atomic uint32_t created[CREATION_COUNTERS]; // files in this request, by directory
    char origin[2048];                           // the working directory at the app's start
};

enum { LENGTH_STREAMS = 64 };

/// Behavior V3: the blocks taken from the stream for each length of a draw. Longer draws use the first.
struct lengths {
    _Atomic uint64_t blocks[LENGTH_STREAMS];
};

/// Behavior V6: why the app may have seen something of its machine. `src/drift.rs` describes each.
enum drift {
    DRIFT_OVERTIME,
    DRIFT_EARLY,
    DRIFT_POLLING,
    DRIFT_TIMER,
    DRIFT_UNLOADED,
    DRIFT_JAIL,
    DRIFT_NAME,
    DRIFT_WORKERS,
};

enum { DRIFT_BITS = 16, TEMPLATES = 64 };

struct page {
    uint64_t version;
    _Atomic uint64_t sent;     // the number of the last request that the sidecar sent
    struct moment initial;     // for each start of the program
    struct moment requests[2]; // that with an odd number, and that with an even one

    _Atomic uint64_t running;  // the number of the request that the program read last
    _Atomic uint64_t starting; // 1 from the program's start until it reads a request
    struct moment start;       // in force while it is starting

    // Written by the sidecar. A page of behavior V1 ends before this field, which then reads as 0.
    _Atomic uint64_t behavior;

    struct numbering files;

    // A page of behavior V2 ends here. The sidecar resets those of a request with its moment.
    struct lengths request_lengths[2], start_lengths;

    // A page of behavior V3 ends here.
    _Atomic uint64_t answered;   // by the sidecar: the number of the last request that has its response
    _Atomic uint64_t drift;      // a request's number, above one bit for each `enum drift`
    _Atomic uint64_t noticed[2]; // the state of time/monotonic.c
    _Atomic uint64_t templates[TEMPLATES]; // the state of files/temporary.c
};

enum { PAGE_VERSION = 1 };
_Static_assert(sizeof(struct moment) == 72 && sizeof(struct page) == 5488, "src/page.rs differs");
_Static_assert(offsetof(struct page, running) == 232, "src/page.rs differs");
_Static_assert(offsetof(struct page, request_lengths) == 3408, "src/page.rs differs");

/// The values of BYZANTINE_START.
enum { MEMBER = '0', FIRST = '1', OUTSIDER = '2' };

/// Maps the page at `path`, or ends the process with a message.
struct page *map_page(const char *path);

/// Maps the file whose name is the page's `path` with a suffix, or returns NULL.
void *map_beside(const char *path, const char *suffix, size_t size);

/// Whether this process belongs to the app. `role` is the value of BYZANTINE_START, or NULL.
int joins_app(struct page *page, const char *path, char *role);

/// What is in force now.
struct moment *present(struct page *page);

/// Resets the numbering when the app starts, and when it reads a request.
void start_numbering(struct page *page);
void continue_numbering(struct page *page);

/// Tells the sidecar a likely cause, in case the response to the running request differs.
static inline void note_drift(struct page *page, enum drift cause) {
    if (!HAS(page->behavior, DRIFT_CAUSES) || page->starting || page->answered == page->running) return;
    uint64_t request = page->running;
    if (page->drift >> DRIFT_BITS != request) page->drift = request << DRIFT_BITS;
    __atomic_fetch_or((uint64_t *)&page->drift, 1U << cause, __ATOMIC_RELAXED);
}

/// Identifies the moment in force. Never 0, which a new thread has.
static inline uint64_t request_of(struct page *page) { return page->starting ? 1 : page->running + 2; }

/// Counts the calls with one `tag`, from 0. The counter's bits above `bits` hold the tag, so that it
/// starts again without a separate reset.
static inline uint64_t count_from(_Atomic uint64_t *counter, uint64_t tag, int bits) {
    uint64_t first = tag << bits, seen = *counter, count;
    do count = (seen ^ first) >> bits ? 0 : seen - first;
    while (!__atomic_compare_exchange_n((uint64_t *)counter, &seen, first + count + 1, 1,
                                        __ATOMIC_RELAXED, __ATOMIC_RELAXED));
    return count;
}
