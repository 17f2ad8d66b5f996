// Replaces the functions that read a clock, so that the wall clock shows the agreed time.
//
// Monotonic clocks stay real, unless the app has agreed timing; see monotonic.c and legacy/durations.c.
#include "clock.h"

#include <sys/time.h>

#include "../common/nanoseconds.h"
#include "../legacy/durations.h"
#include "../process/real_clock.h"
#include "../process/shared_page.h"
#include "../process/symbols.h"
#include "../timers/timers.h"
#include "monotonic.h"
#include "polling.h"

enum { LOOKS = 1000000, LOOKS_PER_MS = 1000 };

/// Returns by how many ms the request has outlasted the time for which the clock is frozen.
static int64_t overtime(struct moment *now) {
    int64_t at = real_ns(CLOCK_MONOTONIC_COARSE) / NS_PER_MS, first = now->first;
    if (!first) now->first = first = at;
    int64_t over = at - first - now->stands;
    return over > 0 ? over : 0;
}

/// Returns the wall clock in ms. It is frozen during a request, and advances only after the request's timeout
/// or for an app that polls it. Behavior V1 treats a million readings as polling. Later versions ask polling.c,
/// and count only the app's own readings, for which `is_reading` is set.
static int64_t shown(struct moment *now, int is_reading) {
    struct page *page = shared_with(CLOCK_WAITS);
    int64_t over = overtime(now);
    if (page) {
        int64_t ahead = is_reading ? note_reading(page) : advance(page);
        return now->time + (over > ahead ? over : ahead);
    }
    uint64_t looks = __atomic_add_fetch(&now->looks, 1, __ATOMIC_RELAXED);
    int64_t waited = looks > LOOKS ? (looks - LOOKS) / LOOKS_PER_MS : 0;
    return now->time + over + waited;
}

struct moment *agreed(void) {
    struct page *page = shared();
    struct moment *now = page ? present(page) : NULL;
    return now && now->time ? now : NULL;
}

/// With agreed timing, replaces the kernel's reading of a monotonic clock or of processor time.
static void show_other(clockid_t clock, struct timespec *reading) {
    int is_monotonic = clock == CLOCK_MONOTONIC || clock == CLOCK_MONOTONIC_COARSE;
    // The clocks of other threads and processes have negative numbers.
    int is_processor = clock == CLOCK_PROCESS_CPUTIME_ID || clock == CLOCK_THREAD_CPUTIME_ID || clock < 0;
    // Only V8 reads this one, to measure the processor's frequency.
    if (clock == CLOCK_MONOTONIC_RAW && has_agreed_timers() == NODE) return;
    if (!is_monotonic_agreed()) {
        if (is_monotonic) show_monotonic(reading);
    } else if (is_monotonic || clock == CLOCK_MONOTONIC_RAW || clock == CLOCK_BOOTTIME) {
        *reading = to_timespec(read_monotonic());
    } else if (is_processor && is_processor_time_agreed()) {
        *reading = to_timespec(read_processor_time(to_ns(reading->tv_sec, reading->tv_nsec)));
    }
}

WRAP(int, clock_gettime, clockid_t clock, struct timespec *out) {
    int is_wall = clock == CLOCK_REALTIME || clock == CLOCK_REALTIME_COARSE;
    if (!is_wall) note_other_clock();
    struct moment *now = is_wall ? agreed() : NULL;
    if (!now) {
        int result = ORIGINAL(clock_gettime)(clock, out);
        if (!result) show_other(clock, out);
        return result;
    }
    *out = wall_time(shown(now, 1), now->micros);
    return 0;
}

WRAP(int, gettimeofday, struct timeval *out, void *zone) {
    struct timespec now;
    (void)zone;
    wrap_clock_gettime(CLOCK_REALTIME, &now);
    if (out) *out = (struct timeval){now.tv_sec, now.tv_nsec / 1000};
    return 0;
}

PUBLIC time_t time(time_t *out) {
    struct timespec now;
    wrap_clock_gettime(CLOCK_REALTIME_COARSE, &now);
    if (out) *out = now.tv_sec;
    return now.tv_sec;
}

PUBLIC int timespec_get(struct timespec *out, int base) {
    return base == TIME_UTC && !wrap_clock_gettime(CLOCK_REALTIME, out) ? base : 0;
}

struct timespec real_monotonic_deadline(clockid_t clock, const struct timespec *deadline) {
    if (deadline->tv_nsec < 0 || deadline->tv_nsec >= NS_PER_S) return *deadline;
    if (!is_monotonic_agreed()) return clock == CLOCK_MONOTONIC ? after_duration(deadline) : *deadline;
    int64_t ahead = until_monotonic(deadline);
    note_deadline(ahead);
    return to_timespec(real_ns(clock) + ahead);
}

struct timespec real_deadline(const struct timespec *deadline) {
    if (is_monotonic_agreed() ? is_monotonic_deadline(deadline) : deadline->tv_sec < NS_PER_S)
        return real_monotonic_deadline(CLOCK_MONOTONIC, deadline);
    struct moment *now = agreed();
    if (!now) return *deadline;
    struct timespec wall = wall_time(shown(now, 0), now->micros);
    int64_t ahead = to_ns(deadline->tv_sec - wall.tv_sec, deadline->tv_nsec) - wall.tv_nsec;
    if (ahead < 0) ahead = 0;
    note_deadline(ahead);
    return to_timespec(real_ns(CLOCK_REALTIME) + ahead);
}
