// Removes what earlier containers of the pod have left in `/tmp`.
#include "fresh_tmp.h"

#include <fcntl.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <time.h>

#include "../common/emptying.h"
#include "../common/nanoseconds.h"
#include "../common/owner.h"
#include "../common/system.h"

/// The unit of a process's start time, and the longest step of the clock that files get their times from.
enum { TICK_NS = 10 * NS_PER_MS };

static int64_t now(int clock) {
    struct timespec time = {0};
    SYSTEM(clock_gettime, clock, &time);
    return to_ns(time.tv_sec, time.tv_nsec);
}

void renew_tmp(void) {
    const char *path = getenv("BYZANTINE_FRESH_TMP");
    if (!path || SYSTEM(getpid) != 1) return;
    // What has changed since this process began is its own: it may have been a static entrypoint at first, or
    // execute itself again. The pause separates that from the times that the removals set.
    SYSTEM(nanosleep, &((struct timespec){0, 2 * TICK_NS}));
    struct stat working = {0};
    SYSTEM(newfstatat, AT_FDCWD, ".", &working, 0);
    struct spared spared = {
        .from = now(CLOCK_REALTIME) - now(CLOCK_BOOTTIME) + ((int64_t)start_ticks() - 1) * TICK_NS,
        .until = now(CLOCK_REALTIME_COARSE),
        .device = working.st_dev,
        .inode = working.st_ino,
    };
    if (!empty_directory(path, &spared)) return;
    static const char why[] = "byzantine: cannot empty /tmp, whose files would get each write again in the replay. "
                              "Delete the pod, which gives it a new /tmp.\n";
    SYSTEM(write, 2, why, sizeof why - 1);
    SYSTEM(exit_group, 78);
}
