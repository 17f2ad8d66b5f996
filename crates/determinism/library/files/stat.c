// Replaces the `stat` family, to report the agreed times and the agreed device and inode numbers.
//
// The kernel sets a file's access, change and birth times by its own clock, so from behavior V2 on all three
// are reported as equal to the modification time.
#include <fcntl.h>
#include <sys/sysmacros.h>

#include "../common/system.h"
#include "../process/shared_page.h"
#include "../process/symbols.h"
#include "files.h"

/// `struct statx`, which not every C library declares.
struct extended {
    uint32_t mask;
    uint8_t before_inode[28];
    uint64_t inode;
    uint8_t before_times[24];
    struct extended_time {
        int64_t seconds;
        uint32_t ns, reserved;
    } accessed, born, changed, modified;
    uint32_t special_major, special_minor, device_major, device_minor;
};
_Static_assert(offsetof(struct extended, modified) == 112, "see statx(2)");

void adjust_stat(struct place place, struct stat *about) {
    if (!shared_with(AGREED_FILES)) return;
    if (settle_inode(about->st_dev, about->st_ino)) file_time(&about->st_mtim);
    uint64_t number = agreed_inode(place, about->st_atim);
    if (number) about->st_ino = number, about->st_dev = makedev(AGREED_MAJOR, AGREED_MINOR);
    about->st_atim = about->st_ctim = about->st_mtim;
}

void adjust_statx(struct place place, void *result) {
    enum { HAS_MODIFIED = 0x40, HAS_BORN = 0x800 };
    struct extended *about = result;
    if (!shared_with(AGREED_FILES)) return;
    dev_t device = makedev(about->device_major, about->device_minor);
    ino_t inode = about->inode;
    struct timespec time = {about->accessed.seconds, about->accessed.ns};
    uint64_t number = agreed_inode(place, time);
    if (number) {
        about->inode = number;
        about->device_major = AGREED_MAJOR;
        about->device_minor = AGREED_MINOR;
    }
    if (!(about->mask & HAS_MODIFIED)) return;
    if (settle_inode(device, inode) && file_time(&time))
        about->modified = (struct extended_time){time.tv_sec, time.tv_nsec, 0};
    about->accessed = about->born = about->changed = about->modified;
    // Whether there is a birth time must not depend on the replica's file system.
    about->mask |= HAS_BORN;
}

static int adjusted(int result, struct place place, struct stat *about) {
    if (!result) adjust_stat(place, about);
    return result;
}

static int by_kernel(struct place place, struct stat *about) {
    if (!place.path) return with_errno(kernel(SYS_fstat, place.directory, (long)about, 0, 0, 0, 0));
    return with_errno(
        kernel(SYS_newfstatat, place.directory, (long)place.path, (long)about, place.flags, 0, 0));
}

#define AT(...) ((struct place){__VA_ARGS__})

/// glibc has the plain names since 2.33, and the `__x` names for programs built before. `by_kernel` is the
/// fallback if a program finds the replacement of a function that its C library lacks.
#define STATUS(name, arguments, place, ...)                                                     \
    WRAP(int, name, __VA_ARGS__) {                                                              \
        __auto_type original = ORIGINAL(name);                                                  \
        return adjusted(original ? original arguments : by_kernel(place, about), place, about); \
    }                                                                                           \
    WRAP(int, name##64, __VA_ARGS__) { return wrap_##name arguments; }

STATUS(stat, (path, about), AT(AT_FDCWD, path, 0), const char *path, struct stat *about)
STATUS(lstat, (path, about), AT(AT_FDCWD, path, AT_SYMLINK_NOFOLLOW), const char *path,
       struct stat *about)
STATUS(fstat, (file, about), AT(file, NULL, 0), int file, struct stat *about)
STATUS(fstatat, (at, path, about, flags), AT(at, path, flags), int at, const char *path,
       struct stat *about, int flags)
STATUS(__xstat, (version, path, about), AT(AT_FDCWD, path, 0), int version, const char *path,
       struct stat *about)
STATUS(__lxstat, (version, path, about), AT(AT_FDCWD, path, AT_SYMLINK_NOFOLLOW), int version,
       const char *path, struct stat *about)
STATUS(__fxstat, (version, file, about), AT(file, NULL, 0), int version, int file,
       struct stat *about)
STATUS(__fxstatat, (version, at, path, about, flags), AT(at, path, flags), int version, int at,
       const char *path, struct stat *about, int flags)

WRAP(int, statx, int at, const char *path, int flags, unsigned mask, void *about) {
    __auto_type original = ORIGINAL(statx);
    int result = original ? original(at, path, flags, mask, about)
                          : with_errno(kernel(SYS_statx, at, (long)path, flags, mask, (long)about, 0));
    if (!result) adjust_statx(AT(at, path, flags), about);
    return result;
}
