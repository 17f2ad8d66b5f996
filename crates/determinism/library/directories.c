// Stamps a directory whose entries change, and the entries that are new.
#include <fcntl.h>

#include "files.h"
#include "system.h"

static int changed(int result, int directory, const char *path) {
    if (!result) stamp_parent(directory, path);
    return result;
}

static int created(int result, int directory, const char *path) {
    if (!result) stamp_path(directory, path, AT_SYMLINK_NOFOLLOW);
    return changed(result, directory, path);
}

// ---- New entries ----

WRAP(int, mkdir, const char *path, mode_t mode) {
    return created(ORIGINAL(mkdir)(path, mode), AT_FDCWD, path);
}

WRAP(int, mkdirat, int at, const char *path, mode_t mode) {
    return created(ORIGINAL(mkdirat)(at, path, mode), at, path);
}

WRAP(char *, mkdtemp, char *path) {
    char *made = ORIGINAL(mkdtemp)(path);
    created(!made, AT_FDCWD, path);
    return made;
}

WRAP(int, mkfifo, const char *path, mode_t mode) {
    return created(ORIGINAL(mkfifo)(path, mode), AT_FDCWD, path);
}

WRAP(int, mkfifoat, int at, const char *path, mode_t mode) {
    return created(ORIGINAL(mkfifoat)(at, path, mode), at, path);
}

WRAP(int, symlink, const char *target, const char *path) {
    return created(ORIGINAL(symlink)(target, path), AT_FDCWD, path);
}

WRAP(int, symlinkat, const char *target, int at, const char *path) {
    return created(ORIGINAL(symlinkat)(target, at, path), at, path);
}

// ---- New names for a file, which keeps its time ----

WRAP(int, link, const char *from, const char *to) {
    return changed(ORIGINAL(link)(from, to), AT_FDCWD, to);
}

WRAP(int, linkat, int from_at, const char *from, int to_at, const char *to, int flags) {
    return changed(ORIGINAL(linkat)(from_at, from, to_at, to, flags), to_at, to);
}

WRAP(int, rename, const char *from, const char *to) {
    return changed(changed(ORIGINAL(rename)(from, to), AT_FDCWD, from), AT_FDCWD, to);
}

WRAP(int, renameat, int from_at, const char *from, int to_at, const char *to) {
    return changed(changed(ORIGINAL(renameat)(from_at, from, to_at, to), from_at, from), to_at, to);
}

WRAP(int, renameat2, int from_at, const char *from, int to_at, const char *to, unsigned flags) {
    __auto_type original = ORIGINAL(renameat2);
    int result = original
        ? original(from_at, from, to_at, to, flags)
        : with_errno(kernel(SYS_renameat2, from_at, (long)from, to_at, (long)to, flags, 0));
    return changed(changed(result, from_at, from), to_at, to);
}

// ---- Removals ----

WRAP(int, unlink, const char *path) { return changed(ORIGINAL(unlink)(path), AT_FDCWD, path); }

WRAP(int, unlinkat, int at, const char *path, int flags) {
    return changed(ORIGINAL(unlinkat)(at, path, flags), at, path);
}

WRAP(int, rmdir, const char *path) { return changed(ORIGINAL(rmdir)(path), AT_FDCWD, path); }

WRAP(int, remove, const char *path) { return changed(ORIGINAL(remove)(path), AT_FDCWD, path); }
