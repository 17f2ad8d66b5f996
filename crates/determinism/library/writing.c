// Stamps a file right after the common kinds of write, so that other processes see the agreed time
// while it is still open. Also gives the agreed time to a program that sets a file's time to "now".
#include <fcntl.h>
#include <sys/time.h>

#include "files.h"
#include "page.h"
#include "system.h"

#define WRITES(type, name, arguments, ...)             \
    WRAP(type, name, int file, __VA_ARGS__) {          \
        type result = ORIGINAL(name) arguments;        \
        settle(file);                                  \
        return result;                                 \
    }
WRITES(ssize_t, write, (file, data, length), const void *data, size_t length)
WRITES(ssize_t, writev, (file, parts, count), const void *parts, int count)
WRITES(ssize_t, pwrite, (file, data, length, at), const void *data, size_t length, off_t at)
WRITES(int, ftruncate, (file, length), off_t length)

WRAP(ssize_t, pwrite64, int file, const void *data, size_t length, off_t at) {
    return wrap_pwrite(file, data, length, at);
}
WRAP(int, ftruncate64, int file, off_t length) { return wrap_ftruncate(file, length); }

WRAP(int, fflush, FILE *stream) {
    int result = ORIGINAL(fflush)(stream), error = errno;
    if (shared_v2()) stream ? settle(fileno(stream)) : settle_all();
    errno = error;
    return result;
}

WRAP(int, truncate, const char *path, off_t length) {
    int result = ORIGINAL(truncate)(path, length);
    if (!result) stamp_path(AT_FDCWD, path, 0);
    return result;
}
WRAP(int, truncate64, const char *path, off_t length) { return wrap_truncate(path, length); }

// ---- Setting times ----

/// The kernel goes first, since "now" needs fewer permissions than a given time.
static int touched(int result, int is_now, int directory, const char *path, int flags) {
    if (!result && is_now) stamp_path(directory, path, flags);
    return result;
}

static int means_now(const struct timespec *times) { return !times || times[1].tv_nsec == UTIME_NOW; }

WRAP(int, utimensat, int at, const char *path, const struct timespec *times, int flags) {
    int result = ORIGINAL(utimensat)(at, path, times, flags);
    return touched(result, !result && means_now(times), at, path, flags);
}

WRAP(int, futimens, int file, const struct timespec *times) {
    int result = ORIGINAL(futimens)(file, times);
    return touched(result, !result && means_now(times), file, NULL, 0);
}

WRAP(int, utime, const char *path, const void *times) {
    return touched(ORIGINAL(utime)(path, times), !times, AT_FDCWD, path, 0);
}

WRAP(int, utimes, const char *path, const struct timeval *times) {
    return touched(ORIGINAL(utimes)(path, times), !times, AT_FDCWD, path, 0);
}

WRAP(int, lutimes, const char *path, const struct timeval *times) {
    return touched(ORIGINAL(lutimes)(path, times), !times, AT_FDCWD, path, AT_SYMLINK_NOFOLLOW);
}

WRAP(int, futimes, int file, const struct timeval *times) {
    return touched(ORIGINAL(futimes)(file, times), !times, file, NULL, 0);
}
