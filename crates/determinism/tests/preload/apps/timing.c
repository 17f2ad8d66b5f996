// Handlers that measure durations, and that work on after their response.
#include <errno.h>
#include <poll.h>
#include <pthread.h>
#include <sys/resource.h>
#include <sys/syscall.h>
#include <sys/timerfd.h>
#include <sys/times.h>
#include <sys/wait.h>

#include "app.h"

enum { FUTEX_WAIT_BITSET = 9 };

static int timer_rounds;

/// The library does not see this reading.
static long really(void) {
    struct timespec at;
    syscall(SYS_clock_gettime, CLOCK_MONOTONIC, &at);
    return ms_of(at);
}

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

static void wait_on_timer_until(const struct timespec *until) {
    int timer = timerfd_create(CLOCK_MONOTONIC, 0);
    CHECK(!timerfd_settime(timer, TFD_TIMER_ABSTIME, &(struct itimerspec){.it_value = *until}, NULL));
    CHECK(read(timer, &(uint64_t){0}, sizeof(uint64_t)) > 0);
}

static void wait_on_lock(const struct timespec *until) {
    extern int pthread_mutex_clocklock(pthread_mutex_t *, clockid_t, const struct timespec *) __attribute__((weak));
    pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
    pthread_mutex_lock(&mutex);
    CHECK(pthread_mutex_clocklock(&mutex, CLOCK_MONOTONIC, until) == ETIMEDOUT);
}

/// As an event loop whose timer is always cut short, here by a timer that the library does not see.
static void wait_among_events(long end) {
    int timer = timerfd_create(CLOCK_MONOTONIC, 0);
    syscall(SYS_timerfd_settime, timer, 0, &(struct itimerspec){{0, 10000000}, {0, 10000000}}, NULL);
    for (long left; (left = end - now(CLOCK_MONOTONIC)) > 0;)
        if (poll(&(struct pollfd){timer, POLLIN, 0}, 1, left)) read(timer, &(uint64_t){0}, sizeof(uint64_t));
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
    else if (is(how, "alarm")) wait_on_timer_until(&until);
    else if (is(how, "lock")) wait_on_lock(&until);
    else if (is(how, "events")) wait_among_events(end);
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

/// Computes for `ms`, and prints every clock but the wall clock, each in its own unit.
void show_clocks(long ms) {
    const clockid_t clocks[] = {CLOCK_MONOTONIC, CLOCK_MONOTONIC_COARSE,   CLOCK_MONOTONIC_RAW,
                                CLOCK_BOOTTIME,  CLOCK_PROCESS_CPUTIME_ID, CLOCK_THREAD_CPUTIME_ID};
    struct rusage usage;
    struct tms used;
    compute(ms);
    for (int i = 0; i < 6; i++) printf("%ld ", now(clocks[i]));
    long ticks = times(&used);
    getrusage(RUSAGE_SELF, &usage);
    printf("%ld %ld %ld %ld", (long)clock(), ticks, (long)(used.tms_utime + used.tms_stime),
           (long)(usage.ru_utime.tv_usec + usage.ru_stime.tv_usec));
}

static void *report_sleep(void *unused) {
    for (char state = 0; state != 'S';) {
        FILE *about = fopen("/proc/self/stat", "r");
        fscanf(about, "%*s %*s %c", &state), fclose(about);
    }
    printf("asleep\n"), fflush(stdout);
    return unused;
}

/// Prints a line once it sleeps, and then by how much the monotonic clock has moved in its sleep.
void doze(long ms) {
    pthread_t reporter;
    long began = now(CLOCK_MONOTONIC);
    CHECK(!pthread_create(&reporter, NULL, report_sleep, NULL));
    usleep(ms * 1000);
    long slept = now(CLOCK_MONOTONIC) - began;
    pthread_join(reporter, NULL);
    printf("%ld", slept);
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
