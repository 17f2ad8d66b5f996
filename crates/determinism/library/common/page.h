// Defines the page: the file through which the sidecar gives the app the time and random key of each request.
//
// The sidecar writes the first part, and the app the second. `src/page.rs` has the same offsets.
#pragma once
#include <stddef.h>
#include <stdint.h>

#include "agenda.h"
#include "behavior.h"

/// The agreed time and random key of one request, or of the app's start, and how much the app has used them.
struct moment {
    int64_t time;              // what the wall clock shows, in ms; 0: the real time
    uint32_t stands;           // for how many ms the wall clock is frozen before it runs
    uint32_t micros;           // what the wall clock shows beyond `time`; 0 without MICROSECOND_CLOCK
    uint8_t key[32];           // the key of the streams of random bytes
    _Atomic uint64_t blocks;   // the blocks taken from the main stream
    union {
        _Atomic uint64_t looks;       // behavior V1: the number of clock readings
        _Atomic uint64_t side_blocks; // behavior V2: the blocks taken from the side stream
    };
    _Atomic int64_t first;     // when the wall clock was first read, in ms of the kernel's monotonic clock
};

enum { CREATION_COUNTERS = 256 };

/// The state of files/inodes.c.
struct numbering {
    _Atomic int64_t creating;                    // the lock of `lock_creation`
    _Atomic uint32_t created[CREATION_COUNTERS]; // the files created in this request, by directory
    char origin[2048];                           // the working directory at the app's start
};

enum { LENGTH_STREAMS = 64 };

/// Behavior V3: the blocks taken from the stream of each draw length. Draws of 64 bytes or more use stream 0.
struct lengths {
    _Atomic uint64_t blocks[LENGTH_STREAMS];
};

/// Behavior V6: the reasons why a response may depend on the replica's machine. `src/drift.rs` describes each.
enum drift {
    DRIFT_OVERTIME,
    DRIFT_EARLY,
    DRIFT_POLLING,
    DRIFT_TIMER,
    DRIFT_UNLOADED,
    DRIFT_JAIL,
    DRIFT_NAME,
    DRIFT_WORKERS,
    DRIFT_EXPIRY,
};

enum { DRIFT_BITS = 16, TEMPLATES = 64 };

struct page {
    uint64_t version;
    _Atomic uint64_t sent;     // the number of the last request that the sidecar sent
    struct moment initial;     // copied to `start` at each start of the app
    struct moment requests[2]; // indexed by the lowest bit of the request's number

    _Atomic uint64_t running;  // the number of the request that the app read last
    _Atomic uint64_t starting; // 1 from the app's start until it reads a request
    struct moment start;       // in force while `starting` is 1

    // Written by the sidecar. A page of behavior V1 ends before this field, which then reads as 0.
    _Atomic uint64_t behavior;

    struct numbering files;

    // A page of behavior V2 ends here. The sidecar resets a request's counters when it writes its moment.
    struct lengths request_lengths[2], start_lengths;

    // A page of behavior V3 ends here.
    _Atomic uint64_t answered;   // written by the sidecar: the number of the last request that has a response
    _Atomic uint64_t drift;      // a request's number, above one bit for each `enum drift`
    _Atomic uint64_t noticed[2]; // the state of time/monotonic.c
    _Atomic uint64_t templates[TEMPLATES]; // the state of files/temporary.c

    // A page of behavior V6 to V8 ends here.
    struct agenda agenda;
};

enum { PAGE_VERSION = 1 };
_Static_assert(sizeof(struct moment) == 72 && offsetof(struct page, agenda) == 5488, "src/page.rs differs");
_Static_assert(sizeof(struct agenda) == 526424 && offsetof(struct agenda, stepped) == 8, "src/timers.rs differs");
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

/// Returns the moment in force: that of the app's start, or that of the request that the app read last.
struct moment *present(struct page *page);

/// Reset the counters for new inode numbers and temporary names. Call the first when the app starts, and the
/// second when the app reads a request.
void start_numbering(struct page *page);
void continue_numbering(struct page *page);

/// Tells the sidecar a likely cause, in case the response to the running request differs.
static inline void note_drift(struct page *page, enum drift cause) {
    if (!HAS(page->behavior, DRIFT_CAUSES) || page->starting || page->answered == page->running) return;
    uint64_t request = page->running;
    if (page->drift >> DRIFT_BITS != request) page->drift = request << DRIFT_BITS;
    __atomic_fetch_or((uint64_t *)&page->drift, 1U << cause, __ATOMIC_RELAXED);
}

/// Returns a number that identifies the moment in force. It is never 0, so it differs from the initial value of
/// a thread-local variable.
static inline uint64_t request_of(struct page *page) { return page->starting ? 1 : page->running + 2; }

/// Returns how many earlier calls had the same `tag`. The counter's bits above `bits` hold the tag, so the
/// count restarts at 0 when the tag changes.
static inline uint64_t count_from(_Atomic uint64_t *counter, uint64_t tag, int bits) {
    uint64_t first = tag << bits, seen = *counter, count;
    do count = (seen ^ first) >> bits ? 0 : seen - first;
    while (!__atomic_compare_exchange_n((uint64_t *)counter, &seen, first + count + 1, 1,
                                        __ATOMIC_RELAXED, __ATOMIC_RELAXED));
    return count;
}
