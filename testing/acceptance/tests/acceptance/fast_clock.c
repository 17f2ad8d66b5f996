/* Preloaded into `byz run`: its wall clock, and that of its sidecars, is ahead by as many seconds as the file
 * that AHEAD names has bytes. */
#define _GNU_SOURCE
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

int clock_gettime(clockid_t id, struct timespec *now) {
    struct stat ahead;
    const char *path = getenv("AHEAD");
    long failed = syscall(SYS_clock_gettime, id, now);
    if (!failed && id == CLOCK_REALTIME && path && !stat(path, &ahead)) {
        now->tv_sec += ahead.st_size;
    }
    return (int)failed;
}
