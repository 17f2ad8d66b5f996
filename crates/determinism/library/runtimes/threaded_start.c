// Reports the files that CPython writes during its start while it has a second thread. Nothing that the app
// sees changes.
//
// Threads share CPython's allocator, so a second thread shifts the addresses of objects, and with them the
// order of sets. A migration then writes a different schema on each replica.
#include "threaded_start.h"

#include <fcntl.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/stat.h>

#include "../common/system.h"
#include "../process/paths.h"
#include "../process/shared_page.h"

enum { SLOTS = 256, SLOT_BYTES = 256, FOLLOWED = 32, PATH_BYTES = 1024, OF_THREAD = 1 };

/// The content of the file `PAGE.threaded`: names by their hash. `src/threaded_start.rs` reads it.
static char (*table)[SLOT_BYTES];

/// The first files that were opened for writing, with their `stat` results at that time.
static struct opened {
    char path[PATH_BYTES];
    struct stat about;
} opened[FOLLOWED];
static _Atomic unsigned count;

/// A forked worker inherits these flags, but not the kernel's counts of page faults.
static _Atomic int had_thread, is_over;

void watch_threaded_start(const char *path) { table = map_beside(path, ".threaded", SLOTS * SLOT_BYTES); }

/// Sets `had_thread` if the process has more page faults than this thread. The process's count includes threads
/// that have ended, and every thread faults on its new stack.
static void look_for_thread(void) {
    struct rusage all, own;
    if (kernel(SYS_getrusage, RUSAGE_SELF, (long)&all, 0, 0, 0, 0)) return;
    if (!kernel(SYS_getrusage, OF_THREAD, (long)&own, 0, 0, 0, 0) && all.ru_minflt > own.ru_minflt) had_thread = 1;
}

static int is_cache(const char *path) {
    static const char name[] = "/__pycache__/";
    for (size_t left = strlen(path); left >= sizeof name; left--, path++)
        if (!memcmp(path, name, sizeof name - 1)) return 1;
    return 0;
}

/// Skips a file that is opened for appending, which is probably a log.
void note_start_file(int file) {
    if (!table || is_over || count >= FOLLOWED || !shared()->starting) return;
    struct opened new;
    if (kernel(SYS_fstat, file, (long)&new.about, 0, 0, 0, 0) || !S_ISREG(new.about.st_mode)) return;
    if (kernel(SYS_fcntl, file, F_GETFL, 0, 0, 0, 0) & O_APPEND) return;
    long length = path_of(file, new.path, sizeof new.path);
    if (length <= 0 || is_cache(new.path)) return;
    look_for_thread();
    for (unsigned at = 0; at < count && at < FOLLOWED; at++)
        if (!memcmp(opened[at].path, new.path, length + 1)) return;
    unsigned place = count++;
    if (place < FOLLOWED) memcpy(&opened[place], &new, sizeof new);
}

static int has_changed(const struct opened *file) {
    struct stat now;
    if (kernel(SYS_newfstatat, AT_FDCWD, (long)file->path, (long)&now, 0, 0, 0)) return 0;
    return now.st_size != file->about.st_size || memcmp(&now.st_mtim, &file->about.st_mtim, sizeof now.st_mtim);
}

static void record_name(const char *path) {
    const char *name = path;
    uint32_t hash = 0;
    for (; *path; path++)
        if (*path == '/') name = path + 1, hash = 0;
        else hash = hash * 31 + (unsigned char)*path;
    if (path - name < SLOT_BYTES) memcpy(table[hash % SLOTS], name, path - name + 1);
}

void end_threaded_start(void) {
    if (!count || is_over) return;
    is_over = 1;
    look_for_thread();
    for (unsigned at = 0; had_thread && at < count && at < FOLLOWED; at++)
        if (has_changed(&opened[at])) record_name(opened[at].path);
}

/// A migration may be a separate program, which exits without accepting a connection.
__attribute__((destructor)) static void end_at_exit(void) {
    if (count && shared()->starting) end_threaded_start();
}
