// Replaces the functions that sleep or wait. They report each wait to polling.c, and convert deadlines to the
// kernel's clocks.
#include <pthread.h>
#include <semaphore.h>
#include <sys/time.h>

#include "../common/nanoseconds.h"
#include "../common/system.h"
#include "../process/real_clock.h"
#include "../process/shared_page.h"
#include "../process/symbols.h"
#include "clock.h"
#include "polling.h"
#include "python_lock.h"

/// Records that a wait begins, and yields the original function.
#define WAITING(name) (note_waiting(), ORIGINAL(name))

static int64_t length_of(const struct timespec *timeout) {
    return timeout ? to_ns(timeout->tv_sec, timeout->tv_nsec) : -1;
}

// ---- Waits for a length of time ----

static int slept(int result, int64_t ns) {
    note_wait(WAIT_SLEEP, ns, result == 0);
    return result;
}

WRAP(int, nanosleep, const struct timespec *length, struct timespec *left) {
    int64_t ns = length_of(length);
    return slept(WAITING(nanosleep)(length, left), ns);
}

WRAP(int, thrd_sleep, const struct timespec *length, struct timespec *left) {
    return wrap_nanosleep(length, left) == 0 ? 0 : errno == EINTR ? -1 : -2;
}

WRAP(int, usleep, unsigned us) { return slept(WAITING(usleep)(us), (int64_t)us * NS_PER_US); }

WRAP(unsigned, sleep, unsigned seconds) { return slept(WAITING(sleep)(seconds), to_ns(seconds, 0)); }

WRAP(int, sched_yield, void) { return slept(WAITING(sched_yield)(), 0); }

// ---- Waits until a deadline ----

struct deadline {
    struct timespec at; // for the kernel
    int64_t ns;         // from now until then
};

/// Returns the time until `at`, rounded to hide the microseconds that have passed since the program computed
/// its deadline.
static int64_t remaining(clockid_t clock, const struct timespec *at) {
    int64_t ns = length_of(at) - real_ns(clock);
    if (ns < NS_PER_MS / 2) return ns > 0 ? ns : 0;
    return (ns + NS_PER_MS / 10) / (NS_PER_MS / 5) * (NS_PER_MS / 5);
}

/// Converts the deadline of a function that takes no clock argument.
static struct deadline on_either_clock(const struct timespec *deadline) {
    struct timespec at = real_deadline(deadline);
    clockid_t clock = at.tv_sec < NS_PER_S ? CLOCK_MONOTONIC : CLOCK_REALTIME;
    return (struct deadline){at, shared_with(CLOCK_WAITS) ? remaining(clock, &at) : -1};
}

/// Converts the deadline of a function that takes a clock argument. Behavior V1 leaves such deadlines
/// unchanged.
static struct deadline on_clock(clockid_t clock, const struct timespec *deadline) {
    if (!shared_with(CLOCK_WAITS)) return (struct deadline){*deadline, -1};
    int is_monotonic = clock == CLOCK_MONOTONIC || clock == CLOCK_BOOTTIME;
    struct timespec at = clock == CLOCK_REALTIME ? real_deadline(deadline)
                         : is_monotonic          ? real_monotonic_deadline(clock, deadline)
                                                 : *deadline;
    return (struct deadline){at, remaining(clock, &at)};
}

/// Converts a deadline to the kernel's wall clock. This is the fallback if the C library lacks the function
/// with a clock argument, since a program still finds the replacement.
static struct timespec on_wall_clock(clockid_t clock, const struct timespec *at) {
    return to_timespec(real_ns(CLOCK_REALTIME) + remaining(clock, at));
}

WRAP(int, clock_nanosleep, clockid_t clock, int flags, const struct timespec *time,
     struct timespec *left) {
    __auto_type original = WAITING(clock_nanosleep);
    if (!time || !(flags & TIMER_ABSTIME)) {
        int64_t ns = length_of(time);
        return slept(original(clock, flags, time, left), ns);
    }
    struct deadline until = on_clock(clock, time);
    return slept(original(clock, flags, &until.at, left), until.ns);
}

static int signaled(const void *condition, int error, int64_t ns) {
    if (is_python_lock(condition)) note_contention();
    else note_wait(WAIT_CONDITION, ns, error == ETIMEDOUT);
    return error;
}

WRAP(int, pthread_cond_timedwait, pthread_cond_t *condition, pthread_mutex_t *mutex,
     const struct timespec *deadline) {
    __auto_type original = WAITING(pthread_cond_timedwait);
    // musl accepts a null deadline, and its own `pthread_cond_wait` passes one.
    if (!deadline) return original(condition, mutex, NULL);
    struct deadline until = on_either_clock(deadline);
    return signaled(condition, original(condition, mutex, &until.at), until.ns);
}

WRAP(int, pthread_cond_clockwait, pthread_cond_t *condition, pthread_mutex_t *mutex, clockid_t clock,
     const struct timespec *deadline) {
    __auto_type original = WAITING(pthread_cond_clockwait);
    struct deadline until = on_clock(clock, deadline);
    if (original) return signaled(condition, original(condition, mutex, clock, &until.at), until.ns);
    struct timespec at = on_wall_clock(clock, &until.at);
    return signaled(condition, ORIGINAL(pthread_cond_timedwait)(condition, mutex, &at), until.ns);
}

WRAP(int, pthread_mutex_timedlock, pthread_mutex_t *mutex, const struct timespec *deadline) {
    __auto_type original = WAITING(pthread_mutex_timedlock);
    if (!deadline) return original(mutex, NULL);
    struct timespec at = real_deadline(deadline);
    return original(mutex, &at);
}

static int posted(int result, int64_t ns) {
    note_wait(WAIT_SEMAPHORE, ns, result && errno == ETIMEDOUT);
    return result;
}

WRAP(int, sem_timedwait, sem_t *semaphore, const struct timespec *deadline) {
    __auto_type original = WAITING(sem_timedwait);
    if (!deadline) return original(semaphore, NULL);
    struct deadline until = on_either_clock(deadline);
    return posted(original(semaphore, &until.at), until.ns);
}

WRAP(int, sem_clockwait, sem_t *semaphore, clockid_t clock, const struct timespec *deadline) {
    __auto_type original = WAITING(sem_clockwait);
    struct deadline until = on_clock(clock, deadline);
    if (original) return posted(original(semaphore, clock, &until.at), until.ns);
    struct timespec at = on_wall_clock(clock, &until.at);
    return posted(ORIGINAL(sem_timedwait)(semaphore, &at), until.ns);
}

// ---- Waits for descriptors ----

/// With no descriptors these functions are a way to sleep.
static int polled(int ready, long descriptors, int64_t ns) {
    note_wait(descriptors ? WAIT_EVENTS : WAIT_SLEEP, ns, ready == 0);
    return ready;
}

WRAP(int, poll, void *files, unsigned long count, int ms) {
    return polled(WAITING(poll)(files, count, ms), count, (int64_t)ms * NS_PER_MS);
}

WRAP(int, __poll_chk, void *files, unsigned long count, int ms, size_t size) {
    enum { POLLFD = 8 };
    return count > size / POLLFD ? (__builtin_trap(), -1) : wrap_poll(files, count, ms);
}

WRAP(int, ppoll, void *files, unsigned long count, const struct timespec *timeout, const void *mask) {
    return polled(WAITING(ppoll)(files, count, timeout, mask), count, length_of(timeout));
}

WRAP(int, select, int count, void *in, void *out, void *errors, struct timeval *timeout) {
    int64_t ns = timeout ? to_ns(timeout->tv_sec, timeout->tv_usec % 1000000 * NS_PER_US) : -1;
    return polled(WAITING(select)(count, in, out, errors, timeout), count, ns);
}

WRAP(int, pselect, int count, void *in, void *out, void *errors, const struct timespec *timeout,
     const void *mask) {
    return polled(WAITING(pselect)(count, in, out, errors, timeout, mask), count, length_of(timeout));
}

WRAP(int, epoll_wait, int set, void *events, int most, int ms) {
    return polled(WAITING(epoll_wait)(set, events, most, ms), 1, (int64_t)ms * NS_PER_MS);
}

WRAP(int, epoll_pwait, int set, void *events, int most, int ms, const void *mask) {
    return polled(WAITING(epoll_pwait)(set, events, most, ms, mask), 1, (int64_t)ms * NS_PER_MS);
}

WRAP(int, epoll_pwait2, int set, void *events, int most, const struct timespec *timeout,
     const void *mask) {
    __auto_type original = WAITING(epoll_pwait2);
    if (!original) return with_errno(-ENOSYS);
    return polled(original(set, events, most, timeout, mask), 1, length_of(timeout));
}
