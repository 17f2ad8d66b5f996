// Replaces the functions that create, rename and remove directory entries. They give the agreed time to the
// directory and to a new entry, and keep the inode number of a file that gains or loses a name.
#include <fcntl.h>

#include "../common/refused_writes.h"
#include "../common/system.h"
#include "../process/paths.h"
#include "../process/shared_page.h"
#include "../process/symbols.h"
#include "files.h"

static int changed(int result, int directory, const char *path) {
    if (result) note_failed_write(errno, directory, path);
    else stamp_parent(directory, path);
    return result;
}

int created_entry(int result, int directory, const char *path) {
    if (result) note_failed_write(errno, directory, path);
    if (result || !shared_with(AGREED_FILES)) return result;
    char parent[parent_size(path)];
    parent_of(path, parent);
    number_new_file((struct place){directory, path, AT_SYMLINK_NOFOLLOW},
                    (struct place){directory, parent, 0});
    stamp_path(directory, path, AT_SYMLINK_NOFOLLOW);
    return changed(result, directory, path);
}

static void pin(int directory, const char *path) {
    if (path) pin_inode((struct place){directory, path, AT_SYMLINK_NOFOLLOW});
}

// ---- New entries ----

WRAP(int, mkdir, const char *path, mode_t mode) {
    return created_entry(ORIGINAL(mkdir)(path, mode), AT_FDCWD, path);
}

WRAP(int, mkdirat, int at, const char *path, mode_t mode) {
    return created_entry(ORIGINAL(mkdirat)(at, path, mode), at, path);
}

WRAP(int, mkfifo, const char *path, mode_t mode) {
    return created_entry(ORIGINAL(mkfifo)(path, mode), AT_FDCWD, path);
}

WRAP(int, mkfifoat, int at, const char *path, mode_t mode) {
    return created_entry(ORIGINAL(mkfifoat)(at, path, mode), at, path);
}

WRAP(int, symlink, const char *target, const char *path) {
    return created_entry(ORIGINAL(symlink)(target, path), AT_FDCWD, path);
}

WRAP(int, symlinkat, const char *target, int at, const char *path) {
    return created_entry(ORIGINAL(symlinkat)(target, at, path), at, path);
}

// ---- New names for a file, which keeps its time ----

WRAP(int, link, const char *from, const char *to) {
    pin(AT_FDCWD, from);
    return changed(ORIGINAL(link)(from, to), AT_FDCWD, to);
}

WRAP(int, linkat, int from_at, const char *from, int to_at, const char *to, int flags) {
    int follow = flags & AT_SYMLINK_FOLLOW ? 0 : AT_SYMLINK_NOFOLLOW;
    pin_inode((struct place){from_at, flags & AT_EMPTY_PATH && from && !*from ? NULL : from, follow});
    return changed(ORIGINAL(linkat)(from_at, from, to_at, to, flags), to_at, to);
}

WRAP(int, rename, const char *from, const char *to) {
    pin(AT_FDCWD, from), pin(AT_FDCWD, to);
    return changed(changed(ORIGINAL(rename)(from, to), AT_FDCWD, from), AT_FDCWD, to);
}

WRAP(int, renameat, int from_at, const char *from, int to_at, const char *to) {
    pin(from_at, from), pin(to_at, to);
    return changed(changed(ORIGINAL(renameat)(from_at, from, to_at, to), from_at, from), to_at, to);
}

WRAP(int, renameat2, int from_at, const char *from, int to_at, const char *to, unsigned flags) {
    pin(from_at, from), pin(to_at, to);
    __auto_type original = ORIGINAL(renameat2);
    int result = original
        ? original(from_at, from, to_at, to, flags)
        : with_errno(kernel(SYS_renameat2, from_at, (long)from, to_at, (long)to, flags, 0));
    return changed(changed(result, from_at, from), to_at, to);
}

// ---- Removals ----

WRAP(int, unlink, const char *path) {
    pin(AT_FDCWD, path);
    return changed(ORIGINAL(unlink)(path), AT_FDCWD, path);
}

WRAP(int, unlinkat, int at, const char *path, int flags) {
    pin(at, path);
    return changed(ORIGINAL(unlinkat)(at, path, flags), at, path);
}

WRAP(int, rmdir, const char *path) {
    pin(AT_FDCWD, path);
    return changed(ORIGINAL(rmdir)(path), AT_FDCWD, path);
}

WRAP(int, remove, const char *path) {
    pin(AT_FDCWD, path);
    return changed(ORIGINAL(remove)(path), AT_FDCWD, path);
}
