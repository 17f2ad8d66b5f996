// Gives the agreed time to the files that the app writes. It watches the files that are open for writing, and
// stamps those whose modification time the kernel has changed.
//
// Not every write can be intercepted: stdio, `sendfile` and memory maps bypass this library. So a watched file
// is also checked when it is inspected or closed, before the next request, and at exit. An entry may be stale,
// since not every close is seen either, so each use checks the inode first.
#include <fcntl.h>

#include "../common/nanoseconds.h"
#include "../common/system.h"
#include "../process/descriptors.h"
#include "../process/paths.h"
#include "../process/shared_page.h"
#include "../time/clock.h"
#include "files.h"

static struct watched {
    dev_t device;
    ino_t inode;
    int64_t modified, changed; // at the last check
    FILE *stream;
} watched[MAX_DESCRIPTORS];

/// One bit for each entry of `watched` that is in use, and the number of words of `in_use` that have ever been
/// used.
static _Atomic uint64_t in_use[MAX_DESCRIPTORS / 64];
static _Atomic int words;

static int is_watched(int file) {
    return file >= 0 && file < MAX_DESCRIPTORS && in_use[file / 64] >> file % 64 & 1;
}

/// Returns the first watched descriptor from `file` on, or -1.
static int next_watched(int file) {
    for (; file / 64 < words; file = (file | 63) + 1) {
        uint64_t rest = in_use[file / 64] >> file % 64;
        if (rest) return file + __builtin_ctzll(rest);
    }
    return -1;
}

static int64_t ns_of(struct timespec time) { return to_ns(time.tv_sec, time.tv_nsec); }

// ---- Stamping ----

int file_time(struct timespec *out) {
    struct moment *now = shared_with(AGREED_FILES) ? agreed() : NULL;
    if (now) *out = (struct timespec){now->time / 1000, now->time % 1000 * NS_PER_MS};
    return now != NULL;
}

/// Only a file's owner may set its times; others' files keep the kernel's.
void stamp_path(int directory, const char *path, int flags) {
    struct timespec times[2] = {{0, UTIME_OMIT}};
    if (!file_time(&times[1])) return;
    kernel(SYS_utimensat, directory, (long)path, (long)times, flags, 0, 0);
}

void stamp_file(int file) { stamp_path(file, NULL, 0); }

void stamp_parent(int directory, const char *path) {
    if (!shared_with(AGREED_FILES)) return;
    char parent[parent_size(path)];
    parent_of(path, parent);
    stamp_path(directory, parent, 0);
}

// ---- Watching ----

void unwatch(int file) {
    if (is_watched(file)) in_use[file / 64] &= ~(1ULL << file % 64);
}

void watch(int file, FILE *stream) {
    if (file < 0 || file >= MAX_DESCRIPTORS || !shared_with(AGREED_FILES)) return;
    unwatch(file);
    struct stat about;
    if (kernel(SYS_fstat, file, (long)&about, 0, 0, 0, 0) || !S_ISREG(about.st_mode)) return;
    if (!(kernel(SYS_fcntl, file, F_GETFL, 0, 0, 0, 0) & (O_WRONLY | O_RDWR))) return;
    watched[file] = (struct watched){about.st_dev, about.st_ino, ns_of(about.st_mtim),
                                       ns_of(about.st_ctim), stream};
    in_use[file / 64] |= 1ULL << file % 64;
    for (int seen = words; seen <= file / 64;)
        if (__atomic_compare_exchange_n(&words, &seen, file / 64 + 1, 0, __ATOMIC_SEQ_CST,
                                        __ATOMIC_SEQ_CST))
            break;
}

/// Watches standard output and standard error, which a shell may have redirected to files.
void watch_inherited(void) {
    watch(1, NULL);
    watch(2, NULL);
}

/// Returns true if a watched descriptor still refers to the same file.
static int is_current(int file, struct stat *about) {
    return !kernel(SYS_fstat, file, (long)about, 0, 0, 0, 0) &&
           about->st_dev == watched[file].device && about->st_ino == watched[file].inode;
}

/// Returns true if the kernel has set the modification time since the last check. A stamp, perhaps from another
/// process, has whole milliseconds. A time that the app chose, as `cp -p` does, is not between the previous and
/// the current change time.
static int was_written(const struct watched *entry, const struct stat *about) {
    int64_t modified = ns_of(about->st_mtim), changed = ns_of(about->st_ctim);
    if (modified == entry->modified || modified < entry->changed || modified > changed) return 0;
    return modified == changed || modified % NS_PER_MS;
}

enum outcome { STALE, UNCHANGED, STAMPED };

static enum outcome check(int file) {
    struct stat about;
    if (!is_current(file, &about)) return STALE;
    if (!was_written(&watched[file], &about)) return UNCHANGED;
    struct timespec time = about.st_mtim;
    int has_time = file_time(&time);
    stamp_file(file);
    watched[file].modified = ns_of(time);
    watched[file].changed = ns_of(about.st_ctim);
    return has_time ? STAMPED : UNCHANGED;
}

/// Keeps a stale entry, because the child of a `vfork` closes its descriptors while it shares its parent's
/// memory.
void settle(int file) {
    if (is_watched(file)) check(file);
}

void settle_all(void) {
    for (int file = next_watched(0); file >= 0; file = next_watched(file + 1)) {
        struct stat about;
        if (check(file) != STALE) continue;
        unwatch(file);
        // Another thread may have opened a file with this number meanwhile.
        if (is_current(file, &about)) in_use[file / 64] |= 1ULL << file % 64;
    }
}

int settle_inode(dev_t device, ino_t inode) {
    for (int file = next_watched(0); file >= 0; file = next_watched(file + 1)) {
        const struct watched *entry = &watched[file];
        if (entry->device == device && entry->inode == inode && check(file) == STAMPED) return 1;
    }
    return 0;
}

int release_stream(FILE *stream) {
    if (!words) return 0;
    int before = errno, file = fileno(stream), error = 0;
    if (is_watched(file)) {
        watched[file].stream = NULL;
        if (fflush(stream)) error = errno;
        check(file);
    }
    errno = before;
    return error;
}

/// Flushes and stamps the watched files at exit. The C library flushes its streams only after the last
/// destructor, which is too late to stamp them.
__attribute__((destructor)) static void settle_at_exit(void) {
    for (int file = next_watched(0); file >= 0; file = next_watched(file + 1)) {
        struct stat about;
        if (!is_current(file, &about)) continue;
        FILE *stream = file == 1 && !watched[file].stream ? stdout : watched[file].stream;
        if (stream && !ftrylockfile(stream)) fflush(stream), funlockfile(stream);
        check(file);
    }
}
