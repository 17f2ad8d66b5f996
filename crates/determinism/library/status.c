// The `stat` family. The kernel sets a file's access, change and birth times by its own clock, so under
// behavior V2 all three read as the modification time.
#include <fcntl.h>
#include <sys/sysmacros.h>

#include "files.h"
#include "page.h"
#include "system.h"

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

void adjust_stat(struct stat *about) {
    if (!shared_v2()) return;
    if (settle_inode(about->st_dev, about->st_ino)) file_time(&about->st_mtim);
    about->st_atim = about->st_ctim = about->st_mtim;
}

void adjust_statx(void *result) {
    enum { HAS_MODIFIED = 0x40, HAS_BORN = 0x800 };
    struct extended *about = result;
    if (!shared_v2() || !(about->mask & HAS_MODIFIED)) return;
    struct timespec time;
    dev_t device = makedev(about->device_major, about->device_minor);
    if (settle_inode(device, about->inode) && file_time(&time))
        about->modified = (struct extended_time){time.tv_sec, time.tv_nsec, 0};
    about->accessed = about->born = about->changed = about->modified;
    // Whether there is a birth time must not depend on the replica's file system.
    about->mask |= HAS_BORN;
}

static int adjusted(int result, struct stat *about) {
    if (!result) adjust_stat(about);
    return result;
}

static int at_path(int directory, const char *path, struct stat *about, int flags) {
    return with_errno(kernel(SYS_newfstatat, directory, (long)path, (long)about, flags, 0, 0));
}

static int of_file(int file, struct stat *about) {
    return with_errno(kernel(SYS_fstat, file, (long)about, 0, 0, 0, 0));
}

/// glibc has the plain names since 2.33, and the `__x` names for programs built before. `fallback`
/// serves a program that finds ours where the C library has none.
#define STATUS(name, arguments, fallback, ...)                              \
    WRAP(int, name, __VA_ARGS__) {                                          \
        __auto_type original = ORIGINAL(name);                              \
        return adjusted(original ? original arguments : fallback, about);   \
    }                                                                       \
    WRAP(int, name##64, __VA_ARGS__) { return wrap_##name arguments; }

STATUS(stat, (path, about), at_path(AT_FDCWD, path, about, 0), const char *path, struct stat *about)
STATUS(lstat, (path, about), at_path(AT_FDCWD, path, about, AT_SYMLINK_NOFOLLOW), const char *path,
       struct stat *about)
STATUS(fstat, (file, about), of_file(file, about), int file, struct stat *about)
STATUS(fstatat, (at, path, about, flags), at_path(at, path, about, flags), int at, const char *path,
       struct stat *about, int flags)
STATUS(__xstat, (version, path, about), at_path(AT_FDCWD, path, about, 0), int version,
       const char *path, struct stat *about)
STATUS(__lxstat, (version, path, about), at_path(AT_FDCWD, path, about, AT_SYMLINK_NOFOLLOW),
       int version, const char *path, struct stat *about)
STATUS(__fxstat, (version, file, about), of_file(file, about), int version, int file,
       struct stat *about)
STATUS(__fxstatat, (version, at, path, about, flags), at_path(at, path, about, flags), int version,
       int at, const char *path, struct stat *about, int flags)

WRAP(int, statx, int at, const char *path, int flags, unsigned mask, void *about) {
    __auto_type original = ORIGINAL(statx);
    int result = original ? original(at, path, flags, mask, about)
                          : with_errno(kernel(SYS_statx, at, (long)path, flags, mask, (long)about, 0));
    if (!result) adjust_statx(about);
    return result;
}
