// Loops that wait for the wall clock, and handlers that only take long.
#include <errno.h>
#include <poll.h>
#include <pthread.h>
#include <sched.h>
#include <semaphore.h>
#include <sys/epoll.h>
#include <sys/select.h>

#include "app.h"

static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
static pthread_cond_t condition = PTHREAD_COND_INITIALIZER;

static struct timespec at_ms(long ms) { return (struct timespec){ms / 1000, ms % 1000 * 1000000}; }

static int wait_on_condition(long until) {
    struct timespec at = at_ms(until);
    pthread_mutex_lock(&mutex);
    int error = pthread_cond_timedwait(&condition, &mutex, &at);
    pthread_mutex_unlock(&mutex);
    return error;
}

/// A turn of an idle event loop. Most turns poll without a timeout, which the library treats as a
/// yield: on a busy machine, each `sched_yield` gives away a whole time slice.
static void yield(void) {
    static long turns;
    if (turns++ % 1000) poll(NULL, 0, 0);
    else sched_yield();
}

static void pause_by(const char *how, long ms) {
    struct timespec length = at_ms(ms), until;
    struct epoll_event event;
    sem_t never;
    if (is(how, "spin")) return;
    if (is(how, "yield")) yield();
    else if (is(how, "usleep")) usleep(ms * 1000);
    else if (is(how, "nanosleep")) nanosleep(&length, NULL);
    else if (is(how, "select")) select(0, NULL, NULL, NULL, &(struct timeval){0, ms * 1000});
    else if (is(how, "poll")) poll(&(struct pollfd){0, POLLIN, 0}, 1, ms);
    else if (is(how, "condition")) wait_on_condition(now(CLOCK_REALTIME) + ms);
    else if (is(how, "until")) {
        until = at_ms(now(CLOCK_REALTIME) + ms);
        clock_nanosleep(CLOCK_REALTIME, TIMER_ABSTIME, &until, NULL);
    } else if (is(how, "semaphore")) {
        until = at_ms(now(CLOCK_REALTIME) + ms);
        CHECK(!sem_init(&never, 0, 0) && sem_timedwait(&never, &until) && errno == ETIMEDOUT);
    } else {
        int set = epoll_create1(0);
        CHECK(is(how, "epoll") && !epoll_wait(set, &event, 1, ms) && !close(set));
    }
}

/// Prints how long the wait took by the wall clock, and by the monotonic one.
void wait_for(const char *how, long ms) {
    long really = now(CLOCK_MONOTONIC), began = now(CLOCK_REALTIME);
    while (now(CLOCK_REALTIME) < began + ms) pause_by(how, 20);
    printf("%ld %ld", now(CLOCK_REALTIME) - began, now(CLOCK_MONOTONIC) - really);
}

static void *poll_the_clock(void *unused) {
    for (;;) now(CLOCK_REALTIME), usleep(10000);
    return unused;
}

static void *compute_for_ever(void *unused) {
    for (;;) {}
    return unused;
}

/// More readings than a loop needs to count as spinning.
enum { READINGS = 1100000 };

/// Reads the wall clock, and computes until it has used 2 ms of processor time per 1,000 readings. A
/// fixed amount of arithmetic would count as spinning on a fast processor, and on a very slow one.
static void compute_between_readings(void) {
    long due = now(CLOCK_THREAD_CPUTIME_ID);
    for (int batch = 0; batch < READINGS / 1000; batch++) {
        for (int i = 0; i < 1000; i++) now(CLOCK_REALTIME);
        for (due += 2; now(CLOCK_THREAD_CPUTIME_ID) < due;) {}
    }
}

/// Reads the wall clock a fixed number of times, with `rounds` of arithmetic before each reading.
static void read_often(long rounds) {
    for (int i = 0; i < READINGS; i++) {
        for (volatile long round = 0; round < rounds; round++) {}
        now(CLOCK_REALTIME);
    }
}

/// Prints how far the wall clock moved during `ms` of work, beside a thread that polls it.
void work(const char *how, long ms) {
    pthread_t background;
    CHECK(!pthread_create(&background, NULL, poll_the_clock, NULL));
    long end = now(CLOCK_MONOTONIC) + ms, began = now(CLOCK_REALTIME);
    if (is(how, "compute")) {
        while (now(CLOCK_MONOTONIC) < end) now(CLOCK_REALTIME);
    } else if (is(how, "processor")) {
        // Only the first reading after `clock` is exempt, so each has its own.
        for (int i = 0; i < READINGS / 2; i++) clock(), now(CLOCK_REALTIME), clock(), time(NULL);
    } else if (is(how, "count")) {
        compute_between_readings();
    } else if (is(how, "often")) {
        read_often(ms);
    } else if (is(how, "idle")) {
        // An event loop as uvicorn's: it wakes ten times a second, and reads the clock once.
        for (int tick = 1; tick <= ms / 100; tick++)
            if (pause_by("epoll", 100), tick % 10 == 0) now(CLOCK_REALTIME);
    } else if (is(how, "worker")) {
        // An event loop whose timer reads the clock while another thread does the request's work.
        CHECK(!pthread_create(&background, NULL, compute_for_ever, NULL));
        for (int i = 0; i < ms / 100; i++) pause_by("epoll", 100), now(CLOCK_REALTIME);
    } else if (is(how, "heartbeat")) {
        // An event loop that wakes so often per reading that only its last, short wait counts.
        while (now(CLOCK_REALTIME) < began + ms)
            for (int tick = 0; tick < 10; tick++) pause_by("epoll", tick < 9 ? 100 : 1);
    } else if (is(how, "retry")) {
        for (int i = 0; i < ms / 100; i++) pause_by("usleep", 100), now(CLOCK_REALTIME);
    } else {
        pause_by(how, ms);
    }
    printf("%ld", now(CLOCK_REALTIME) - began);
}

static void *signal_once(void *unused) {
    pthread_mutex_lock(&mutex);
    pthread_cond_signal(&condition);
    pthread_mutex_unlock(&mutex);
    return unused;
}

/// Prints how a timed wait ends that another thread signals.
void wake(void) {
    pthread_t other;
    struct timespec at = at_ms(now(CLOCK_REALTIME) + 10000);
    pthread_mutex_lock(&mutex);
    CHECK(!pthread_create(&other, NULL, signal_once, NULL));
    printf(pthread_cond_timedwait(&condition, &mutex, &at) ? "timed out" : "woken");
    pthread_mutex_unlock(&mutex);
    pthread_join(other, NULL);
}
