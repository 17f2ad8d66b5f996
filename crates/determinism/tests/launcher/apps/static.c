// Answers each command on standard input with the time and a random number. Other lines are ignored.
#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/random.h>
#include <sys/time.h>
#include <sys/wait.h>
#include <time.h>

static void draw(void) {
    unsigned long long large[1000];
    struct timespec precise;
    struct timeval coarse;
    if (getrandom(large, sizeof large, 0) != sizeof large) large[999] = 0;
    clock_gettime(CLOCK_REALTIME, &precise);
    gettimeofday(&coarse, NULL);
    printf("%ld %ld %ld %llu\n", precise.tv_sec * 1000 + precise.tv_nsec / 1000000,
           coarse.tv_sec * 1000 + coarse.tv_usec / 1000, time(NULL), large[999]);
}

/// The launcher must leave no child to wait for and no blocked signal, and errors must remain errors.
static void describe(void) {
    sigset_t blocked;
    sigprocmask(SIG_BLOCK, NULL, &blocked);
    int has_child = wait(NULL) >= 0 || errno != ECHILD;
    int faults = getrandom((void *)8, 8, 0) < 0 && errno == EFAULT;
    printf("child=%d blocked=%d fault=%d\n", has_child, sigismember(&blocked, SIGTERM), faults);
}

int main(void) {
    setvbuf(stdout, NULL, _IOLBF, 0);
    draw();
    for (char line[256]; fgets(line, sizeof line, stdin);) {
        if (!strcmp(line, "draw\n")) draw();
        if (!strcmp(line, "describe\n")) describe();
    }
}
