// Replaces the functions that sleep or wait. They report each wait to polling.c, and convert deadlines to the
// kernel's clocks. With agreed timers, a wait has no timeout of its own, and a signal ends it.
#include <pthread.h>
#include <semaphore.h>
#include <string.h>
#include <sys/time.h>

#include "../common/nanoseconds.h"
#include "../common/system.h"
#include "../process/real_clock.h"
#include "../process/shared_page.h"
#include "../process/symbols.h"
#include "../timers/timers.h"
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

/// Sleeps until a timer fires. Returns 0, or -1 with EINTR.
static int sleep_on(struct timer *timer, struct timespec *left) {
    int64_t deadline = timer->deadline;
    LOOK_UP("nanosleep", nanosleep)(&timer->limit, NULL);
    if (has_expired(timer)) return 0;
    if (left) *left = to_timespec(deadline > timer_clock() ? deadline - timer_clock() : 0);
    return with_errno(-EINTR);
}

WRAP(int, nanosleep, const struct timespec *length, struct timespec *left) {
    __auto_type original = WAITING(nanosleep);
    int64_t ns = length_of(length);
    struct timer *timer = set_timer(FOR_SLEEP, ns);
    return slept(timer ? sleep_on(timer, left) : original(length, left), ns);
}

WRAP(int, thrd_sleep, const struct timespec *length, struct timespec *left) {
    return wrap_nanosleep(length, left) == 0 ? 0 : errno == EINTR ? -1 : -2;
}

WRAP(int, usleep, unsigned us) {
    struct timespec length = to_timespec((int64_t)us * NS_PER_US);
    return has_agreed_timers() ? wrap_nanosleep(&length, NULL) : slept(WAITING(usleep)(us), length_of(&length));
}

WRAP(unsigned, sleep, unsigned seconds) {
    struct timespec length = {seconds, 0};
    if (has_agreed_timers()) return wrap_nanosleep(&length, &length) ? length.tv_sec : 0;
    return slept(WAITING(sleep)(seconds), length_of(&length));
}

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
        struct timer *timer = set_timer(FOR_SLEEP, ns);
        return slept(!timer ? original(clock, flags, time, left) : sleep_on(timer, left) ? EINTR : 0, ns);
    }
    struct deadline until = on_clock(clock, time);
    struct timer *timer = set_timer(FOR_DEADLINE, time_to_deadline());
    return slept(!timer ? original(clock, flags, &until.at, left) : sleep_on(timer, NULL) ? EINTR : 0, until.ns);
}

/// The deadline that the kernel gets.
static const struct timespec *limit_of(const struct timer *timer, const struct timespec *at) {
    return timer ? &timer->limit : at;
}

/// The timeout of Python's lock makes a running thread give way, so it stays real.
static struct timer *timer_for(const void *condition) {
    return is_python_lock(condition) ? NULL : set_timer(FOR_DEADLINE, time_to_deadline());
}

static int signaled(const void *condition, struct timer *timer, int error, int64_t ns) {
    has_expired(timer);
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
    struct timer *timer = timer_for(condition);
    return signaled(condition, timer, original(condition, mutex, limit_of(timer, &until.at)), until.ns);
}

WRAP(int, pthread_cond_clockwait, pthread_cond_t *condition, pthread_mutex_t *mutex, clockid_t clock,
     const struct timespec *deadline) {
    __auto_type original = WAITING(pthread_cond_clockwait);
    struct deadline until = on_clock(clock, deadline);
    struct timespec at = original ? until.at : on_wall_clock(clock, &until.at);
    struct timer *timer = timer_for(condition);
    int error = original ? original(condition, mutex, clock, limit_of(timer, &at))
                         : ORIGINAL(pthread_cond_timedwait)(condition, mutex, limit_of(timer, &at));
    return signaled(condition, timer, error, until.ns);
}

/// A thread of the JVM that waits for a compiler's lock looks idle, and is not.
WRAP(int, pthread_mutex_lock, pthread_mutex_t *mutex) {
    __auto_type original = ORIGINAL(pthread_mutex_lock);
    if (!(has_agreed_timers() & JAVA)) return original(mutex);
    int error = LOOK_UP("pthread_mutex_trylock", pthread_mutex_trylock)(mutex);
    if (error != EBUSY) return error;
    note_contender(1);
    error = original(mutex);
    note_contender(-1);
    return error;
}

WRAP(int, pthread_mutex_timedlock, pthread_mutex_t *mutex, const struct timespec *deadline) {
    __auto_type original = WAITING(pthread_mutex_timedlock);
    if (!deadline) return original(mutex, NULL);
    struct timespec at = real_deadline(deadline);
    return original(mutex, &at);
}

static int posted(struct timer *timer, int result, int64_t ns) {
    if (has_expired(timer) && result) errno = ETIMEDOUT;
    note_wait(WAIT_SEMAPHORE, ns, result && errno == ETIMEDOUT);
    return result;
}

WRAP(int, sem_timedwait, sem_t *semaphore, const struct timespec *deadline) {
    __auto_type original = WAITING(sem_timedwait);
    if (!deadline) return original(semaphore, NULL);
    struct deadline until = on_either_clock(deadline);
    struct timer *timer = set_timer(FOR_DEADLINE, time_to_deadline());
    return posted(timer, original(semaphore, limit_of(timer, &until.at)), until.ns);
}

WRAP(int, sem_clockwait, sem_t *semaphore, clockid_t clock, const struct timespec *deadline) {
    __auto_type original = WAITING(sem_clockwait);
    struct deadline until = on_clock(clock, deadline);
    struct timespec at = original ? until.at : on_wall_clock(clock, &until.at);
    struct timer *timer = set_timer(FOR_DEADLINE, time_to_deadline());
    int result = original ? original(semaphore, clock, limit_of(timer, &at))
                          : ORIGINAL(sem_timedwait)(semaphore, limit_of(timer, &at));
    return posted(timer, result, until.ns);
}

// ---- Waits for descriptors ----

/// With no descriptors these functions are a way to sleep.
static int polled(struct timer *timer, int ready, long descriptors, int64_t ns) {
    if (has_expired(timer) && ready < 0 && errno == EINTR) ready = 0;
    note_wait(descriptors ? WAIT_EVENTS : WAIT_SLEEP, ns, ready == 0);
    return ready;
}

WRAP(int, poll, void *files, unsigned long count, int ms) {
    int64_t ns = (int64_t)ms * NS_PER_MS;
    struct timer *timer = set_timer(FOR_EVENTS, ns);
    return polled(timer, WAITING(poll)(files, count, timer ? -1 : ms), count, ns);
}

WRAP(int, __poll_chk, void *files, unsigned long count, int ms, size_t size) {
    enum { POLLFD = 8 };
    return count > size / POLLFD ? (__builtin_trap(), -1) : wrap_poll(files, count, ms);
}

WRAP(int, ppoll, void *files, unsigned long count, const struct timespec *timeout, const void *mask) {
    struct timer *timer = set_timer(FOR_EVENTS, length_of(timeout));
    int ready = WAITING(ppoll)(files, count, timer ? NULL : timeout, MASK_FOR(timer, mask));
    return polled(timer, ready, count, length_of(timeout));
}

/// An interrupted `select` leaves its sets as they were.
static int selected(struct timer *timer, int ready, int count, void *sets[3], int64_t ns) {
    ready = polled(timer, ready, count, ns);
    for (int i = 0; timer && !ready && i < 3; i++)
        if (sets[i]) memset(sets[i], 0, (count + 63) / 64 * 8);
    return ready;
}

WRAP(int, select, int count, void *in, void *out, void *errors, struct timeval *timeout) {
    int64_t ns = timeout ? to_ns(timeout->tv_sec, timeout->tv_usec % 1000000 * NS_PER_US) : -1;
    struct timer *timer = set_timer(FOR_EVENTS, ns);
    int ready = WAITING(select)(count, in, out, errors, timer ? NULL : timeout);
    ready = selected(timer, ready, count, (void *[]){in, out, errors}, ns);
    if (timer && timeout && !ready) *timeout = (struct timeval){0};
    return ready;
}

WRAP(int, pselect, int count, void *in, void *out, void *errors, const struct timespec *timeout,
     const void *mask) {
    struct timer *timer = set_timer(FOR_EVENTS, length_of(timeout));
    int ready = WAITING(pselect)(count, in, out, errors, timer ? NULL : timeout, MASK_FOR(timer, mask));
    return selected(timer, ready, count, (void *[]){in, out, errors}, length_of(timeout));
}

WRAP(int, epoll_wait, int set, void *events, int most, int ms) {
    int64_t ns = (int64_t)ms * NS_PER_MS;
    struct timer *timer = set_timer(FOR_LOOP, ns);
    return polled(timer, WAITING(epoll_wait)(set, events, most, timer ? -1 : ms), 1, ns);
}

WRAP(int, epoll_pwait, int set, void *events, int most, int ms, const void *mask) {
    int64_t ns = (int64_t)ms * NS_PER_MS;
    struct timer *timer = set_timer(FOR_LOOP, ns);
    return polled(timer, WAITING(epoll_pwait)(set, events, most, timer ? -1 : ms, MASK_FOR(timer, mask)), 1, ns);
}

WRAP(int, epoll_pwait2, int set, void *events, int most, const struct timespec *timeout,
     const void *mask) {
    __auto_type original = WAITING(epoll_pwait2);
    if (!original) return with_errno(-ENOSYS);
    struct timer *timer = set_timer(FOR_EVENTS, length_of(timeout));
    int ready = original(set, events, most, timer ? NULL : timeout, MASK_FOR(timer, mask));
    return polled(timer, ready, 1, length_of(timeout));
}
