// Replaces the functions that list a directory, so that its entries have the inode numbers that `lstat`
// reports. This applies from behavior V2 on.
#include <dirent.h>
#include <fcntl.h>

#include "../common/system.h"
#include "../process/shared_page.h"
#include "../process/symbols.h"
#include "files.h"

static void adjust_entry(int directory, struct dirent *entry) {
    struct place place = {directory, entry->d_name, AT_SYMLINK_NOFOLLOW};
    struct stat about;
    int flags = AT_SYMLINK_NOFOLLOW | AT_NO_AUTOMOUNT;
    if (kernel(SYS_newfstatat, directory, (long)place.path, (long)&about, flags, 0, 0)) return;
    uint64_t number = agreed_inode(place, about.st_atim);
    if (number) entry->d_ino = number;
}

void adjust_entries(int directory, char *entries, long length) {
    for (long at = 0; at < length; at += ((struct dirent *)(entries + at))->d_reclen)
        adjust_entry(directory, (struct dirent *)(entries + at));
}

WRAP(struct dirent *, readdir, DIR *directory) {
    struct dirent *entry = ORIGINAL(readdir)(directory);
    if (entry && shared_with(AGREED_FILES)) adjust_entry(dirfd(directory), entry);
    return entry;
}
WRAP(struct dirent *, readdir64, DIR *directory) { return wrap_readdir(directory); }

WRAP(int, readdir_r, DIR *directory, struct dirent *entry, struct dirent **result) {
    int error = ORIGINAL(readdir_r)(directory, entry, result);
    if (!error && *result && shared_with(AGREED_FILES)) adjust_entry(dirfd(directory), *result);
    return error;
}
WRAP(int, readdir64_r, DIR *directory, struct dirent *entry, struct dirent **result) {
    return wrap_readdir_r(directory, entry, result);
}

WRAP(ssize_t, getdents64, int directory, void *entries, size_t size) {
    if (size > INT32_MAX) size = INT32_MAX;
    long length = kernel(SYS_getdents64, directory, (long)entries, size, 0, 0, 0);
    if (shared_with(AGREED_FILES)) adjust_entries(directory, entries, length);
    return with_errno(length);
}

WRAP(int, scandir, const char *path, struct dirent ***entries, void *filter, void *compare) {
    int count = ORIGINAL(scandir)(path, entries, filter, compare);
    if (count <= 0 || !shared_with(AGREED_FILES)) return count;
    long directory = kernel(SYS_openat, AT_FDCWD, (long)path, O_PATH | O_CLOEXEC, 0, 0, 0);
    if (directory < 0) return count;
    for (int i = 0; i < count; i++) adjust_entry(directory, (*entries)[i]);
    kernel(SYS_close, directory, 0, 0, 0, 0, 0);
    return count;
}
WRAP(int, scandir64, const char *path, struct dirent ***entries, void *filter, void *compare) {
    return wrap_scandir(path, entries, filter, compare);
}
