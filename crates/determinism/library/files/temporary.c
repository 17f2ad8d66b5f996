// Replaces the functions that create temporary files. The C library draws their names through internal calls,
// which cannot be replaced, so from behavior V6 on this file chooses the names.
//
// A name depends on the request's key, the last part of the template, how often the request has used that
// template, and the attempt. So neither a file that only some replicas make, nor a name that is taken on only
// some, changes a random number or a name from another template.
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>

#include "../common/system.h"
#include "../process/paths.h"
#include "../process/shared_page.h"
#include "../process/symbols.h"
#include "../random/streams.h"
#include "files.h"

enum { LETTERS = 6, ATTEMPTS = 1 << 18 };

/// One use of a template.
struct use {
    struct page *page; // NULL if the C library is to choose the name, or to reject the template
    char *letters;
    uint32_t template, count;
};

/// Returns how often this request has already used a template. A slot has a template's hash above its count.
/// Once all slots are taken, further templates share a count.
static uint32_t count_use(struct page *page, uint32_t template) {
    for (uint32_t i = 0; i < TEMPLATES; i++) {
        uint64_t *slot = (uint64_t *)&page->templates[(template + i) % TEMPLATES], held = 0;
        uint64_t first = (uint64_t)template << 32 | 1;
        if (__atomic_compare_exchange_n(slot, &held, first, 0, __ATOMIC_RELAXED, __ATOMIC_RELAXED)) return 0;
        if (held >> 32 == template) return __atomic_fetch_add(slot, 1, __ATOMIC_RELAXED);
    }
    return page->templates[template % TEMPLATES]++;
}

static long inspect(const char *path, struct stat *about, int flags) {
    return kernel(SYS_newfstatat, AT_FDCWD, (long)path, (long)about, flags, 0, 0);
}

/// Returns true if `path` is in a sticky directory, such as /tmp, and TMPDIR names another directory. Replicas
/// on one machine would use the same names there, and remove or overwrite each other's files.
static int is_shared(const char *path) {
    const char *own_path = getenv("TMPDIR");
    char parent[parent_size(path)];
    struct stat directory, own;
    parent_of(path, parent);
    if (!own_path || inspect(own_path, &own, 0) || inspect(parent, &directory, 0)) return 0;
    return directory.st_mode & S_ISVTX && (directory.st_dev != own.st_dev || directory.st_ino != own.st_ino);
}

/// The directory is left out of the hash, since its path may differ between replicas.
static struct use use_of(char *path, int suffix) {
    struct page *page = shared_with(TEMPORARY_NAMES);
    size_t length = page ? strlen(path) : 0;
    if (suffix < 0 || length < (size_t)suffix + LETTERS) return (struct use){0};
    char *letters = path + length - suffix - LETTERS, *slash = strrchr(path, '/');
    if (memcmp(letters, "XXXXXX", LETTERS)) return (struct use){0};
    if (is_shared(path)) return note_drift(page, DRIFT_NAME), (struct use){0};
    uint32_t template = hash_relative("", slash ? slash + 1 : path);
    return (struct use){page, letters, template, count_use(page, template)};
}

/// Step 0 gives the inode number, and each later step gives a name. Bit 62 keeps these arguments of `derive`
/// apart from those of inodes.c and runtimes/java.c.
static uint64_t secret_of(struct use use, uint32_t step) {
    return derive(use.page, 1ULL << 62 | (uint64_t)step << 32 | use.template, use.count);
}

/// Tries names until `claim` returns something other than -EEXIST, and returns that.
static long choose(struct use use, char *path, long (*claim)(const char *, int), int flags) {
    static const char alphabet[62] = {"abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789"};
    long result = -EEXIST;
    for (uint32_t attempt = 1; attempt <= ATTEMPTS && result == -EEXIST; attempt++) {
        uint64_t secret = secret_of(use, attempt);
        for (int i = 0; i < LETTERS; i++, secret /= sizeof alphabet)
            use.letters[i] = alphabet[secret % sizeof alphabet];
        result = claim(path, flags);
        if (result == -EEXIST) note_drift(use.page, DRIFT_NAME);
    }
    if (result < 0) memset(use.letters, 'X', LETTERS);
    return result;
}

// ---- Files and directories ----

static long claim_file(const char *path, int flags) {
    flags = (flags & ~(O_WRONLY | O_RDWR)) | O_RDWR | O_CREAT | O_EXCL;
    return kernel(SYS_openat, AT_FDCWD, (long)path, flags, 0600, 0, 0);
}

static long claim_directory(const char *path, int mode) {
    return kernel(SYS_mkdirat, AT_FDCWD, (long)path, mode, 0, 0, 0);
}

static int make_file(struct use use, char *path, int flags) {
    int64_t lock = lock_creation();
    int file = with_errno(choose(use, path, claim_file, flags));
    if (file >= 0) number_new_file_by((struct place){file, NULL, 0}, secret_of(use, 0));
    unlock_creation(lock);
    return file;
}

#define TEMPORARY(name, arguments, suffix, flags, ...)                                              \
    WRAP(int, name, __VA_ARGS__) {                                                                  \
        struct use use = use_of(path, suffix);                                                      \
        return created_file(use.page ? make_file(use, path, flags) : ORIGINAL(name) arguments, path); \
    }                                                                                               \
    WRAP(int, name##64, __VA_ARGS__) { return wrap_##name arguments; }
TEMPORARY(mkstemp, (path), 0, 0, char *path)
TEMPORARY(mkostemp, (path, flags), 0, flags, char *path, int flags)
TEMPORARY(mkstemps, (path, suffix), suffix, 0, char *path, int suffix)
TEMPORARY(mkostemps, (path, suffix, flags), suffix, flags, char *path, int suffix, int flags)

WRAP(char *, mkdtemp, char *path) {
    struct use use = use_of(path, 0);
    if (use.page ? with_errno(choose(use, path, claim_directory, 0700)) : !ORIGINAL(mkdtemp)(path)) return NULL;
    if (use.page) number_new_file_by((struct place){AT_FDCWD, path, AT_SYMLINK_NOFOLLOW}, secret_of(use, 0));
    created_entry(0, AT_FDCWD, path);
    return path;
}

// ---- Functions that only return a name ----

static long claim_name(const char *path, int flags) {
    struct stat about;
    long result = inspect(path, &about, flags);
    return result == -ENOENT ? 0 : result ? result : -EEXIST;
}

/// Replaces the letters at the end of a name from the C library, which has checked the arguments and
/// picked the directory.
static char *agreed_name(char *path) {
    struct page *page = path && *path ? shared_with(TEMPORARY_NAMES) : NULL;
    if (!page) return path;
    char given[LETTERS], *letters = path + strlen(path) - LETTERS;
    memcpy(given, letters, LETTERS);
    memset(letters, 'X', LETTERS);
    struct use use = use_of(path, 0);
    if (!use.page || choose(use, path, claim_name, AT_SYMLINK_NOFOLLOW)) memcpy(letters, given, LETTERS);
    return path;
}

WRAP(char *, mktemp, char *path) { return agreed_name(ORIGINAL(mktemp)(path)); }
WRAP(char *, tmpnam, char *path) { return agreed_name(ORIGINAL(tmpnam)(path)); }
WRAP(char *, tmpnam_r, char *path) { return path ? wrap_tmpnam(path) : NULL; }
WRAP(char *, tempnam, const char *directory, const char *prefix) {
    return agreed_name(ORIGINAL(tempnam)(directory, prefix));
}
