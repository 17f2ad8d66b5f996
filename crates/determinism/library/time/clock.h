// What the clock, the functions that wait, and the detection of polling loops share.
#pragma once
#include <time.h>

#include "../common/page.h"

enum { NS_PER_US = 1000, NS_PER_MS = 1000000, NS_PER_S = 1000000000 };

/// A clock of the kernel, in nanoseconds.
int64_t real_ns(clockid_t clock);

/// The moment in force, or NULL where the program sees the real time.
struct moment *agreed(void);

/// The kernel waits by its own wall clock, so a deadline that was computed from the agreed one is
/// moved there. One within 30 years of 1970 belongs to a monotonic clock.
struct timespec real_deadline(const struct timespec *deadline);

/// Moves a deadline from this thread's monotonic clock to the kernel's `clock`.
struct timespec real_monotonic_deadline(clockid_t clock, const struct timespec *deadline);

/// Nanoseconds, saturated so that sums of a few cannot overflow.
static inline int64_t to_ns(int64_t seconds, int64_t ns) {
    const int64_t most = 4000000000;
    return (seconds > most ? most : seconds < -most ? -most : seconds) * NS_PER_S + ns % NS_PER_S;
}

static inline struct timespec to_timespec(int64_t ns) { return (struct timespec){ns / NS_PER_S, ns % NS_PER_S}; }

// ---- polling.c ----

enum wait_kind {
    WAIT_SLEEP,     // for nothing but time
    WAIT_CONDITION, // on a condition variable
    WAIT_SEMAPHORE, // on a semaphore or futex
    WAIT_EVENTS,    // on descriptors, as an event loop does
    WAIT_KINDS,
};

/// Records that this thread is about to wait.
void note_waiting(void);

/// Behavior V6: records how far away the deadline of that wait is, by the clock that the thread sees.
void note_deadline(int64_t ns);

/// Behavior V6: takes the place of `note_wait` where a runtime has waited for its own lock.
void note_contention(void);

/// Records that this thread waited with a timeout of `ns`, negative for none, and whether it expired.
void note_wait(enum wait_kind kind, int64_t ns, int expired);

/// Records that this thread read another clock than the wall clock.
void note_other_clock(void);

/// Records that this thread reads the wall clock. Returns how far its clock has advanced, in ms.
int64_t note_reading(struct page *page);

/// How far this thread's clock has advanced, in ms.
int64_t advance(struct page *page);
