// Replaces the functions that write to a file or set its times. A file gets the agreed time right after a
// write, so that other processes see that time while the file is open, and also when the app sets its time to
// "now".
#include <fcntl.h>
#include <sys/time.h>
#include <utime.h>

#include "../common/refused_writes.h"
#include "../common/system.h"
#include "../process/shared_page.h"
#include "../process/symbols.h"
#include "files.h"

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
    if (shared_with(AGREED_FILES)) stream ? settle(fileno(stream)) : settle_all();
    errno = error;
    return result;
}

WRAP(int, truncate, const char *path, off_t length) {
    int result = ORIGINAL(truncate)(path, length);
    if (result) note_failed_write(errno, AT_FDCWD, path);
    else stamp_path(AT_FDCWD, path, 0);
    return result;
}
WRAP(int, truncate64, const char *path, off_t length) { return wrap_truncate(path, length); }

// ---- Setting times ----

long set_times(struct place place, const struct timespec *times) {
    struct timespec kept[2] = {{0, UTIME_OMIT}, times ? times[1] : (struct timespec){0, UTIME_NOW}};
    long at = place.directory, path = (long)place.path;
    if (kept[1].tv_nsec == UTIME_OMIT) {
        // With nothing to set, the kernel would not report a missing file.
        struct stat about;
        return path ? kernel(SYS_newfstatat, at, path, (long)&about, place.flags, 0, 0)
                    : kernel(SYS_fstat, at, (long)&about, 0, 0, 0, 0);
    }
    long result = kernel(SYS_utimensat, at, path, (long)kept, place.flags, 0, 0);
    // A user who does not own a file may still set both of its times to "now".
    if (result == -EPERM) result = kernel(SYS_utimensat, at, path, (long)times, place.flags, 0, 0);
    if (!result && kept[1].tv_nsec == UTIME_NOW) stamp_path(at, place.path, place.flags);
    return result;
}

static int set_microseconds(struct place place, const struct timeval *times) {
    if (!times) return with_errno(set_times(place, NULL));
    struct timespec exact[2];
    for (int i = 0; i < 2; i++) {
        if (times[i].tv_usec < 0 || times[i].tv_usec >= 1000000) return with_errno(-EINVAL);
        exact[i] = (struct timespec){times[i].tv_sec, times[i].tv_usec * 1000};
    }
    return with_errno(set_times(place, exact));
}

WRAP(int, utimensat, int at, const char *path, const struct timespec *times, int flags) {
    if (!shared_with(AGREED_FILES) || !path) return ORIGINAL(utimensat)(at, path, times, flags);
    return with_errno(set_times((struct place){at, path, flags}, times));
}

WRAP(int, futimens, int file, const struct timespec *times) {
    if (!shared_with(AGREED_FILES) || file < 0) return ORIGINAL(futimens)(file, times);
    return with_errno(set_times((struct place){file, NULL, 0}, times));
}

WRAP(int, utime, const char *path, const struct utimbuf *times) {
    if (!shared_with(AGREED_FILES)) return ORIGINAL(utime)(path, times);
    struct place place = {AT_FDCWD, path, 0};
    if (!times) return set_microseconds(place, NULL);
    return set_microseconds(place, (struct timeval[]){{times->actime, 0}, {times->modtime, 0}});
}

WRAP(int, utimes, const char *path, const struct timeval *times) {
    if (!shared_with(AGREED_FILES)) return ORIGINAL(utimes)(path, times);
    return set_microseconds((struct place){AT_FDCWD, path, 0}, times);
}

WRAP(int, lutimes, const char *path, const struct timeval *times) {
    if (!shared_with(AGREED_FILES)) return ORIGINAL(lutimes)(path, times);
    return set_microseconds((struct place){AT_FDCWD, path, AT_SYMLINK_NOFOLLOW}, times);
}

WRAP(int, futimes, int file, const struct timeval *times) {
    if (!shared_with(AGREED_FILES) || file < 0) return ORIGINAL(futimes)(file, times);
    return set_microseconds((struct place){file, NULL, 0}, times);
}

WRAP(int, futimesat, int at, const char *path, const struct timeval *times) {
    if (!shared_with(AGREED_FILES)) return ORIGINAL(futimesat)(at, path, times);
    return set_microseconds((struct place){at, path, 0}, times);
}
