// Records the first paths whose writes were refused, so that they are named even if the app ignores the error.
//
// This also runs on a goroutine's stack, so a path is put together in its slot.
#include "refused_writes.h"

#include <fcntl.h>
#include <stdint.h>

#include "page.h"
#include "system.h"

enum { SLOTS = 32, PATH_BYTES = 1016 };

static struct slot {
    uint32_t hash; // 0: free
    _Atomic uint32_t is_complete;
    char path[PATH_BYTES];
} *table;

void watch_refused_writes(const char *path) { table = map_beside(path, ".refused", SLOTS * sizeof *table); }

static int starts_with(const char *text, const char *prefix) {
    while (*prefix && *text == *prefix) text++, prefix++;
    return !*prefix;
}

/// Python and the JVM try these at every start, and do without them.
static int is_optional(const char *path) {
    for (; *path; path++)
        if (starts_with(path, "__pycache__") || starts_with(path, "hsperfdata_")) return 1;
    return 0;
}

/// Stores the path of `directory` in `out`, and returns its length, or a negative number.
static long locate(int directory, char *out) {
    if (directory == AT_FDCWD) return kernel(SYS_getcwd, (long)out, PATH_BYTES - 1, 0, 0, 0, 0) - 1;
    char *end = out;
    for (const char *from = "/proc/self/fd/"; *from; from++) *end++ = *from;
    for (int rest = directory; rest >= 10; rest /= 10) end++;
    do *end-- = '0' + directory % 10;
    while (directory /= 10);
    return kernel(SYS_readlinkat, AT_FDCWD, (long)out, (long)out, PATH_BYTES - 2, 0, 0);
}

static void fill(struct slot *slot, int directory, const char *path) {
    long length = *path == '/' ? 0 : locate(directory, slot->path);
    if (length < 0) length = 0;
    if (length) slot->path[length++] = '/';
    while (*path && length < PATH_BYTES - 1) slot->path[length++] = *path++;
    slot->path[length] = 0;
    slot->is_complete = 1;
}

void note_failed_write(int error, int directory, const char *path) {
    if (!table || (error != EROFS && error != EBUSY) || !path) return;
    // An entry that /tmp had before the app started is a mount point, and so cannot be removed or replaced.
    if ((error == EBUSY && !starts_with(path, "/tmp/")) || is_optional(path)) return;
    uint32_t hash = 0;
    for (const char *at = path; *at; at++) hash = hash * 31 + (unsigned char)*at;
    hash |= 1u << 31;
    for (struct slot *slot = table; slot < table + SLOTS; slot++) {
        uint32_t found = 0;
        if (__atomic_compare_exchange_n(&slot->hash, &found, hash, 0, __ATOMIC_ACQUIRE, __ATOMIC_ACQUIRE))
            fill(slot, directory, path);
        if (!found || found == hash) return;
    }
}
