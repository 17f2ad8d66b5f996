// Handlers that measure durations, and that work on after their response.
#include <errno.h>
#include <poll.h>
#include <pthread.h>
#include <sys/syscall.h>
#include <sys/timerfd.h>
#include <sys/wait.h>

#include "app.h"

enum { FUTEX_WAIT_BITSET = 9 };

static int timer_rounds;

/// The library leaves this clock alone.
static long really(void) { return now(CLOCK_BOOTTIME); }

static void compute(long ms) {
    for (long end = really() + ms; really() < end;) {}
}

static struct timespec in_ms(long ms) {
    struct timespec at;
    clock_gettime(CLOCK_MONOTONIC, &at);
    at.tv_nsec += ms * 1000000;
    return (struct timespec){at.tv_sec + at.tv_nsec / 1000000000, at.tv_nsec % 1000000000};
}

static void wait_on_condition(const struct timespec *until) {
    pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
    pthread_condattr_t settings;
    pthread_cond_t condition;
    pthread_condattr_init(&settings);
    pthread_condattr_setclock(&settings, CLOCK_MONOTONIC);
    pthread_cond_init(&condition, &settings);
    pthread_mutex_lock(&mutex);
    CHECK(pthread_cond_timedwait(&condition, &mutex, until) == ETIMEDOUT);
}

/// As an event loop that leaves its timeouts to a timer's descriptor.
static void wait_on_timer(long end) {
    int timer = timerfd_create(CLOCK_MONOTONIC, 0);
    for (uint64_t count; now(CLOCK_MONOTONIC) < end;) {
        CHECK(!timerfd_settime(timer, 0, &(struct itimerspec){.it_value = {0, 10000000}}, NULL));
        CHECK(read(timer, &count, sizeof count) > 0);
        timer_rounds++;
    }
}

static void spend(const char *how, long ms) {
    struct timespec until = in_ms(ms);
    long end = now(CLOCK_MONOTONIC) + ms;
    int word = 0;
    if (is(how, "compute")) compute(ms);
    else if (is(how, "usleep")) usleep(ms * 1000);
    else if (is(how, "poll")) poll(&(struct pollfd){0, POLLIN, 0}, 1, ms);
    else if (is(how, "until")) clock_nanosleep(CLOCK_MONOTONIC, TIMER_ABSTIME, &until, NULL);
    else if (is(how, "condition")) wait_on_condition(&until);
    else if (is(how, "futex")) syscall(SYS_futex, &word, FUTEX_WAIT_BITSET, 0, &until, NULL, ~0);
    else if (is(how, "timerfd")) wait_on_timer(end);
    else if (is(how, "spin")) while (now(CLOCK_MONOTONIC) < end) {}
    else if (is(how, "unseen")) while (now(CLOCK_MONOTONIC) < end) syscall(SYS_nanosleep, &(struct timespec){0, 1000000}, NULL);
    else CHECK(!"a known way to spend time");
}

static void *tick(void *unused) {
    for (;;) usleep(20000), now(CLOCK_MONOTONIC);
    return unused;
}

/// Computes beside a thread with a timer, and then spends `ms`. Prints how long all that took by the
/// monotonic clock, how long the second part really took, and how often a timer was set.
void measure(const char *how, long ms) {
    pthread_t background;
    long began = now(CLOCK_MONOTONIC);
    CHECK(!pthread_create(&background, NULL, tick, NULL));
    compute(60);
    long second_part = really();
    spend(how, ms);
    printf("%ld %ld %d", now(CLOCK_MONOTONIC) - began, really() - second_part, timer_rounds);
}

static void *finish_later(void *unused) {
    // Each pause is shorter than what counts as idle.
    for (int i = 0; i < 3; i++) compute(100), usleep(1);
    fclose(fopen("done", "w"));
    return unused;
}

static void *never_finish(void *unused) {
    for (;;) compute(1000);
    return unused;
}

/// Leaves work behind that ends with the file `done`. Prints how many children it can wait for.
void work_on(const char *where) {
    pthread_t thread;
    printf("%d", waitpid(-1, NULL, WNOHANG) != -1);
    fflush(stdout);
    if (!is(where, "process"))
        CHECK(!pthread_create(&thread, NULL, is(where, "never") ? never_finish : finish_later, NULL));
    else if (!fork())
        _exit(finish_later(NULL) != NULL);
    if (!is(where, "alone")) return;
    CHECK(!pthread_create(&thread, NULL, tick, NULL));
    // `pthread_exit` would load libgcc_s, which the old C library lacks.
    printf("\n"), fflush(stdout), syscall(SYS_exit, 0);
}
