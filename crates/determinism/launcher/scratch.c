// Empties the app's scratch directories, so that no start finds files of an earlier one.
#include <fcntl.h>
#include <sys/stat.h>

#include "launcher.h"

enum { MAX_DEPTH = 512 };

static long empty(long directory, int depth);

/// Never follows a symbolic link, and never enters a mount point: removing one fails with EBUSY.
static long remove_entry(long parent, const char *name, int depth) {
    long result = SYSTEM(unlinkat, parent, name, 0);
    if (result == -EISDIR) result = SYSTEM(unlinkat, parent, name, AT_REMOVEDIR);
    if (result != -ENOTEMPTY && result != -EEXIST)
        return result == -EBUSY || result == -ENOENT ? 0 : result;
    if (depth == MAX_DEPTH) return -ELOOP;
    // Some programs make their directories read-only.
    int is_foreign = SYSTEM(fchmodat, parent, name, S_IRWXU) == -EPERM;
    result = empty(SYSTEM(openat, parent, name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW), depth + 1);
    // The container runtime made it for a mount point, and the app cannot write there either.
    if (is_foreign && result == -EACCES) return 0;
    // The directory remains if it contains a mount point.
    if (!result) SYSTEM(unlinkat, parent, name, AT_REMOVEDIR);
    return result;
}

/// Takes the result of opening the directory, and closes it.
static long empty(long directory, int depth) {
    if (directory < 0) return directory;
    struct listing listing = {.directory = directory};
    long result = 0;
    for (const char *name; !result && (name = next_entry(&listing));)
        result = remove_entry(directory, name, depth);
    SYSTEM(close, directory);
    return result ? result : listing.length;
}

static long empty_directory(const char *path) {
    struct stat root, about;
    long result = SYSTEM(newfstatat, AT_FDCWD, path, &about, 0);
    if (result < 0) return result == -ENOENT ? 0 : result;
    result = SYSTEM(newfstatat, AT_FDCWD, "/", &root, 0);
    if (result < 0) return result;
    if (about.st_dev == root.st_dev && about.st_ino == root.st_ino) return -EPERM;
    return empty(SYSTEM(openat, AT_FDCWD, path, O_RDONLY | O_DIRECTORY), 0);
}

static void empty_or_fail(const char *path) {
    long error = empty_directory(path);
    if (error)
        FAIL(EXIT_SETUP, "cannot empty ", path, ": ", error_text(error),
             ". It must be a writable directory for temporary files.");
}

void empty_scratch(char **options) {
    const char *scratch = variable("BYZANTINE_SCRATCH");
    if (scratch) empty_or_fail(scratch);
    for (; !strcmp(options[0], "--empty"); options += 2) empty_or_fail(options[1]);
}
