// A program as others write them: it knows nothing of Byzantine.
//
// For each line that arrives it says what time it is, and something random from each source.
#define _GNU_SOURCE
#include <fcntl.h>
#include <pthread.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>
#include <sys/random.h>
#include <sys/syscall.h>
#include <sys/time.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

static int64_t now(clockid_t clock) {
    struct timespec at;
    clock_gettime(clock, &at);
    return at.tv_sec * 1000000000LL + at.tv_nsec;
}

static void say(void) {
    uint64_t drawn[5] = {0};
    struct timeval also;
    gettimeofday(&also, NULL);
    int device = open("/dev/urandom", O_RDONLY);
    if (read(device, drawn, 8) != 8 || getrandom(drawn + 1, 8, 0) != 8) _exit(1);
    if (getentropy(drawn + 2, 8) || syscall(SYS_getrandom, drawn + 3, 8, 0) != 8) _exit(1);
    close(device);
    FILE *stream = fopen("/dev/urandom", "rb");
    if (!fread(drawn + 4, 8, 1, stream)) _exit(1);
    fclose(stream);
    printf("%ld", (long)(now(CLOCK_REALTIME) / 1000000));
    if (also.tv_sec != time(NULL)) printf(" but time() differs");
    for (int i = 0; i < 5; i++) printf(" %016lx", (unsigned long)__builtin_bswap64(drawn[i]));
    printf("\n");
    fflush(stdout);
}

/// How long 200 ms last, when one waits for them by the wall clock. The kernel's wall clock may be set
/// meanwhile, which moves the end of the wait. `CLOCK_TAI` is set with it, and the library leaves it alone.
static void wait_until(void) {
    pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
    pthread_cond_t never = PTHREAD_COND_INITIALIZER;
    int64_t began = now(CLOCK_TAI), deadline = now(CLOCK_REALTIME) + 200000000;
    struct timespec at = {deadline / 1000000000, deadline % 1000000000};
    pthread_mutex_lock(&mutex);
    pthread_cond_timedwait(&never, &mutex, &at);
    printf("%ld\n", (long)((now(CLOCK_TAI) - began) / 1000000));
}

/// The nanoseconds that one look at the clock takes.
static void measure(void) {
    enum { LOOKS = 1000000 };
    int64_t began = now(CLOCK_MONOTONIC);
    for (int i = 0; i < LOOKS; i++) now(CLOCK_REALTIME);
    printf("%.1f\n", (double)(now(CLOCK_MONOTONIC) - began) / LOOKS);
}

int main(int count, char **arguments) {
    const char *what = count > 1 ? arguments[1] : "";
    char line[4096];
    if (!strcmp(what, "wait")) return wait_until(), 0;
    if (!strcmp(what, "measure")) return measure(), 0;
    say();
    if (!strcmp(what, "child")) return 0;
    for (ssize_t got; (got = read(0, line, sizeof line)) > 0;) {
        if (line[0] == 'c' && vfork() == 0) execl("/proc/self/exe", "probe", "child", NULL);
        if (line[0] == 'c') wait(NULL);
        else if (line[0] == 'n') printf("%ld\n", (long)now(CLOCK_REALTIME)), fflush(stdout);
        else say();
    }
    return 0;
}
