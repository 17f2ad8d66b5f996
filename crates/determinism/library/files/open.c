// Replaces the functions that open, duplicate and close descriptors and streams. They number, stamp and watch
// the files, and recognize random devices.
#include <fcntl.h>
#include <string.h>
#include <unistd.h>

#include "../common/reader.h"
#include "../common/refused_writes.h"
#include "../common/system.h"
#include "../process/paths.h"
#include "../process/shared_page.h"
#include "../process/symbols.h"
#include "../random/devices.h"
#include "../runtimes/openssl.h"
#include "files.h"

// ---- Descriptors ----

/// What an `open` is about to do.
struct opening {
    int directory;
    const char *path;
    int flags, creates;
    int64_t lock;
};

static int is_missing(int directory, const char *path) {
    struct stat about;
    return kernel(SYS_newfstatat, directory, (long)path, (long)&about, 0, 0, 0) == -ENOENT;
}

static int is_refused(int directory, const char *path) { return with_errno(admit_path(directory, path)) < 0; }

/// Every call must be followed by `after`, which releases the lock.
static struct opening before(int directory, const char *path, int flags) {
    struct opening opening = {directory, path, flags, 0, 0};
    if (!(flags & O_CREAT) || !shared_with(AGREED_FILES) || !is_missing(directory, path)) return opening;
    opening.lock = lock_creation();
    opening.creates = is_missing(directory, path);
    return opening;
}

static void number(struct opening opening, int file) {
    char parent[parent_size(opening.path)];
    parent_of(opening.path, parent);
    // The path of an unnamed file is its directory.
    struct place directory = {opening.directory, opening.creates ? parent : opening.path, 0};
    number_new_file((struct place){file, NULL, 0}, directory);
}

static int after(struct opening opening, int file, FILE *stream) {
    int is_unnamed = (opening.flags & O_TMPFILE) == O_TMPFILE, is_watched = file >= 0 && shared_with(AGREED_FILES);
    if (is_watched && (opening.creates || is_unnamed)) number(opening, file);
    if (file < 0) note_failed_write(errno, opening.directory, opening.path);
    unlock_creation(opening.lock);
    if (!is_watched) return file;
    struct stat about;
    int writes = opening.flags & (O_WRONLY | O_RDWR), is_empty = opening.flags & O_TRUNC || is_unnamed;
    int is_regular = (writes || is_empty) && !kernel(SYS_fstat, file, (long)&about, 0, 0, 0, 0) &&
                     S_ISREG(about.st_mode);
    if (opening.creates) stamp_parent(opening.directory, opening.path);
    else if (is_regular) pin_inode((struct place){file, NULL, 0});
    if (opening.creates || (is_empty && is_regular)) stamp_file(file);
    if (writes) watch(file, stream), log_write(file);
    else unwatch(file);
    return file;
}

WRAP(int, open, const char *path, int flags, int mode) {
    if (is_refused(AT_FDCWD, path)) return -1;
    struct opening opening = before(AT_FDCWD, path, flags);
    return note_device(after(opening, ORIGINAL(open)(path, flags, mode), NULL), path, flags);
}
WRAP(int, open64, const char *path, int flags, int mode) { return wrap_open(path, flags, mode); }

WRAP(int, openat, int at, const char *path, int flags, int mode) {
    if (is_refused(at, path)) return -1;
    struct opening opening = before(at, path, flags);
    return note_device(after(opening, ORIGINAL(openat)(at, path, flags, mode), NULL), path, flags);
}
WRAP(int, openat64, int at, const char *path, int flags, int mode) {
    return wrap_openat(at, path, flags, mode);
}

WRAP(int, creat, const char *path, int mode) {
    if (is_refused(AT_FDCWD, path)) return -1;
    struct opening opening = before(AT_FDCWD, path, O_CREAT | O_WRONLY | O_TRUNC);
    return after(opening, ORIGINAL(creat)(path, mode), NULL);
}
WRAP(int, creat64, const char *path, int mode) { return wrap_creat(path, mode); }

// With _FORTIFY_SOURCE, compilers call these for an `open` without a mode. Behavior V1 passes them on
// unchanged.
WRAP(int, __openat_2, int at, const char *path, int flags) {
    __auto_type original = ORIGINAL(__openat_2);
    return original && !shared_with(AGREED_FILES) ? original(at, path, flags) : wrap_openat(at, path, flags, 0);
}
WRAP(int, __openat64_2, int at, const char *path, int flags) { return wrap___openat_2(at, path, flags); }
WRAP(int, __open_2, const char *path, int flags) {
    __auto_type original = ORIGINAL(__open_2);
    return original && !shared_with(AGREED_FILES) ? original(path, flags) : wrap_open(path, flags, 0);
}
WRAP(int, __open64_2, const char *path, int flags) { return wrap___open_2(path, flags); }

int created_file(int file, const char *path) {
    return after((struct opening){AT_FDCWD, path, O_RDWR, 1, 0}, file, NULL);
}

WRAP(int, close, int file) {
    settle(file);
    return ORIGINAL(close)(file);
}

static int duplicated(int file) {
    watch(file, NULL);
    note_unnamed_device(file);
    return file;
}

WRAP(int, dup, int file) { return duplicated(ORIGINAL(dup)(file)); }

WRAP(int, dup2, int file, int to) {
    settle(to);
    return duplicated(ORIGINAL(dup2)(file, to));
}

WRAP(int, dup3, int file, int to, int flags) {
    settle(to);
    return duplicated(ORIGINAL(dup3)(file, to, flags));
}

WRAP(int, fcntl, int file, int command, long argument) {
    int result = ORIGINAL(fcntl)(file, command, argument);
    return command == F_DUPFD || command == F_DUPFD_CLOEXEC ? duplicated(result) : result;
}
WRAP(int, fcntl64, int file, int command, long argument) { return wrap_fcntl(file, command, argument); }

// ---- Streams ----

static int flags_of(const char *mode) {
    if (*mode == 'r') return strchr(mode, '+') ? O_RDWR : O_RDONLY;
    return O_WRONLY | O_CREAT | (*mode == 'w' ? O_TRUNC : 0);
}

static FILE *open_stream(const char *path, const char *mode, void *caller) {
    if (is_refused(AT_FDCWD, path)) return NULL;
    struct opening opening = before(AT_FDCWD, path, flags_of(mode));
    FILE *stream = LOOK_UP("fopen", fopen)(path, mode);
    after(opening, stream ? fileno(stream) : -1, stream);
    int device = stream ? -1 : note_device(-1, path, flags_of(mode) | O_CLOEXEC);
    return device < 0 ? with_openssl_provider(agreed_stream(stream, mode), path, mode, caller) : fdopen(device, mode);
}

WRAP(FILE *, fopen, const char *path, const char *mode) { return open_stream(path, mode, __builtin_return_address(0)); }
WRAP(FILE *, fopen64, const char *path, const char *mode) { return open_stream(path, mode, __builtin_return_address(0)); }

WRAP(FILE *, freopen, const char *path, const char *mode, FILE *old) {
    if (is_refused(AT_FDCWD, path)) return NULL;
    struct opening opening = before(AT_FDCWD, path, flags_of(mode));
    release_stream(old);
    FILE *stream = ORIGINAL(freopen)(path, mode, old);
    after(opening, stream ? fileno(stream) : -1, stream);
    return stream;
}
WRAP(FILE *, freopen64, const char *path, const char *mode, FILE *old) {
    return wrap_freopen(path, mode, old);
}

WRAP(FILE *, fdopen, int file, const char *mode) {
    FILE *stream = ORIGINAL(fdopen)(file, mode);
    if (stream) settle(file), watch(file, stream);
    return shared_with(ALL_DEVICES) ? agreed_stream(stream, mode) : stream;
}

WRAP(FILE *, tmpfile, void) {
    FILE *stream = ORIGINAL(tmpfile)();
    if (stream) after((struct opening){AT_FDCWD, "/tmp", O_RDWR | O_TMPFILE, 0, 0}, fileno(stream), stream);
    return stream;
}
WRAP(FILE *, tmpfile64, void) { return wrap_tmpfile(); }

WRAP(int, fclose, FILE *stream) {
    int error = release_stream(stream), result = ORIGINAL(fclose)(stream);
    return error ? with_errno(-error) : result;
}
