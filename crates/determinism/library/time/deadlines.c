// Replaces the functions that set a timer or take a lock with a deadline, and converts that deadline.
//
// The agreed monotonic clock is years ahead of the kernel's, so an unconverted deadline would never pass.
#include <pthread.h>

#include "../common/nanoseconds.h"
#include "../common/system.h"
#include "../legacy/durations.h"
#include "../process/real_clock.h"
#include "../process/symbols.h"
#include "../timers/timers.h"
#include "clock.h"
#include "monotonic.h"

static int is_valid(const struct timespec *time) { return time && time->tv_nsec >= 0 && time->tv_nsec < NS_PER_S; }

// ---- Timers ----

/// Converts a timer's absolute deadline for the kernel, and records the timer. TIMER_ABSTIME has the same value
/// as the flag of `timerfd_settime`.
static const struct itimerspec *from_now(const struct itimerspec *setting, int *flags, struct itimerspec *copy) {
    if (!is_monotonic_agreed() || !setting || !is_valid(&setting->it_value)) return setting;
    const struct timespec *at = &setting->it_value;
    int64_t ns = to_ns(at->tv_sec, at->tv_nsec);
    if (ns && *flags & TIMER_ABSTIME) {
        if (!is_monotonic_deadline(at)) {
            *copy = (struct itimerspec){setting->it_interval, real_deadline(at)};
            return copy;
        }
        // A length of 0 would clear the timer.
        ns = until_monotonic(at) ?: 1;
        *flags &= ~TIMER_ABSTIME;
        *copy = (struct itimerspec){setting->it_interval, to_timespec(ns)};
        setting = copy;
    }
    monotonic_timer_set(ns);
    return setting;
}

WRAP(int, timerfd_settime, int timer, int flags, const struct itimerspec *setting, void *previous) {
    struct itimerspec copy;
    release_durations();
    setting = from_now(setting, &flags, &copy);
    if (has_agreed_timers() && setting && !(flags & TIMER_ABSTIME))
        note_timer_file(timer, to_ns(setting->it_value.tv_sec, setting->it_value.tv_nsec));
    return ORIGINAL(timerfd_settime)(timer, flags, setting, previous);
}

WRAP(int, timer_settime, void *timer, int flags, const struct itimerspec *setting, void *previous) {
    __auto_type original = ORIGINAL(timer_settime);
    if (!original) return with_errno(-ENOSYS);
    struct itimerspec copy;
    setting = from_now(setting, &flags, &copy);
    return original(timer, flags, setting, previous);
}

// ---- Locks ----

static const struct timespec *for_kernel(clockid_t clock, const struct timespec *deadline, struct timespec *at) {
    if (!is_monotonic_agreed() || clock != CLOCK_MONOTONIC || !is_valid(deadline)) return deadline;
    *at = to_timespec(real_ns(clock) + until_monotonic(deadline));
    return at;
}

typedef int timed_lock(void *lock, const struct timespec *deadline);

/// Defines a lock function that takes a clock. A program finds this replacement even if its C library lacks the
/// original, so it falls back to `timed`, which uses the wall clock.
#define WRAP_LOCK(name, timed)                                                                \
    WRAP(int, name, void *lock, clockid_t clock, const struct timespec *deadline) {           \
        extern timed_lock like_timed;                                                         \
        __auto_type original = ORIGINAL(name);                                                \
        struct timespec at;                                                                   \
        deadline = for_kernel(clock, deadline, &at);                                          \
        if (original) return original(lock, clock, deadline);                                 \
        int64_t ahead = to_ns(deadline->tv_sec, deadline->tv_nsec) - real_ns(clock);          \
        at = to_timespec(real_ns(CLOCK_REALTIME) + ahead);                                    \
        return LOOK_UP(#timed, like_timed)(lock, &at);                                        \
    }

WRAP(int, pthread_clockjoin_np, pthread_t other, void **result, clockid_t clock, const struct timespec *deadline) {
    __auto_type original = ORIGINAL(pthread_clockjoin_np);
    struct timespec at;
    return original ? original(other, result, clock, for_kernel(clock, deadline, &at)) : ENOSYS;
}

WRAP_LOCK(pthread_mutex_clocklock, pthread_mutex_timedlock)
WRAP_LOCK(pthread_rwlock_clockrdlock, pthread_rwlock_timedrdlock)
WRAP_LOCK(pthread_rwlock_clockwrlock, pthread_rwlock_timedwrlock)
