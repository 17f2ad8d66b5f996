// Empties a directory for temporary files, without the C library.
#include "emptying.h"

#include <fcntl.h>
#include <sys/stat.h>

#include "listing.h"
#include "nanoseconds.h"
#include "system.h"

enum { MAX_DEPTH = 512 };

static long empty(long directory, int depth, const struct spared *spared);

__attribute__((noinline)) static int is_empty(long parent, const char *name) {
    struct listing listing = {.directory = SYSTEM(openat, parent, name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW)};
    int has_entry = next_entry(&listing) != 0;
    SYSTEM(close, listing.directory);
    return !has_entry;
}

/// Never follows a symbolic link, and never enters a mount point: removing one fails with EBUSY.
static long remove_entry(long parent, const char *name, int depth, const struct spared *spared) {
    struct stat about = {0};
    SYSTEM(newfstatat, parent, name, &about, AT_SYMLINK_NOFOLLOW);
    int64_t changed = to_ns(about.st_ctim.tv_sec, about.st_ctim.tv_nsec);
    if (!depth && changed >= spared->from && changed < spared->until) return 0;
    int stays = spared->inode && about.st_ino == spared->inode && about.st_dev == spared->device;
    long result = SYSTEM(unlinkat, parent, name, 0);
    if (result == -EISDIR && stays && is_empty(parent, name)) return 0;
    if (result == -EISDIR) result = SYSTEM(unlinkat, parent, name, AT_REMOVEDIR);
    if (result != -ENOTEMPTY && result != -EEXIST)
        return result == -EBUSY || result == -ENOENT ? 0 : result;
    if (depth == MAX_DEPTH) return -ELOOP;
    // Some programs make their directories read-only.
    int is_foreign = SYSTEM(fchmodat, parent, name, S_IRWXU) == -EPERM;
    result = empty(SYSTEM(openat, parent, name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW), depth + 1, spared);
    // The container runtime made it for a mount point, and the app cannot write there either.
    if (is_foreign && result == -EACCES) return 0;
    // The directory remains if it contains a mount point.
    if (!result && !stays) SYSTEM(unlinkat, parent, name, AT_REMOVEDIR);
    return result;
}

/// Takes the result of opening the directory, and closes it.
static long empty(long directory, int depth, const struct spared *spared) {
    if (directory < 0) return directory;
    struct listing listing = {.directory = directory};
    long result = 0;
    for (const char *name; !result && (name = next_entry(&listing));)
        result = remove_entry(directory, name, depth, spared);
    SYSTEM(close, directory);
    return result ? result : listing.length;
}

long empty_directory(const char *path, const struct spared *spared) {
    struct stat root, about;
    long result = SYSTEM(newfstatat, AT_FDCWD, path, &about, 0);
    if (result < 0) return result == -ENOENT ? 0 : result;
    result = SYSTEM(newfstatat, AT_FDCWD, "/", &root, 0);
    if (result < 0) return result;
    if (about.st_dev == root.st_dev && about.st_ino == root.st_ino) return -EPERM;
    return empty(SYSTEM(openat, AT_FDCWD, path, O_RDONLY | O_DIRECTORY), 0, spared);
}
