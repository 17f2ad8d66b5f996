// Records the files that the app opens for writing, so that `byz run` can name the shared ones.
//
// BYZANTINE_WRITE_LOG names a table of fixed slots, which crates/host/src/app/write_log.rs reads. Without
// that variable nothing is recorded.
#include <fcntl.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include "../common/system.h"
#include "../process/paths.h"
#include "../runtimes/threaded_start.h"
#include "files.h"

enum { SLOTS = 256, SLOT_BYTES = 1024 };

/// A copy of the table's path, since some servers overwrite their environment with a process title.
static char table[SLOT_BYTES];

__attribute__((constructor)) static void find_table(void) {
    const char *path = getenv("BYZANTINE_WRITE_LOG");
    if (path && strlen(path) < sizeof table) memcpy(table, path, strlen(path));
}

void log_write(int file) {
    note_start_file(file);
    struct stat about;
    if (!*table || kernel(SYS_fstat, file, (long)&about, 0, 0, 0, 0)) return;
    if (!S_ISREG(about.st_mode) || !about.st_nlink) return;
    char path[SLOT_BYTES];
    long length = path_of(file, path, sizeof path);
    if (length <= 0) return;
    uint32_t hash = 0;
    for (long at = 0; at < length; at++) hash = hash * 31 + (unsigned char)path[at];
    long log = kernel(SYS_openat, AT_FDCWD, (long)table, O_WRONLY | O_CLOEXEC, 0, 0, 0);
    if (log < 0) return;
    kernel(SYS_pwrite64, log, (long)path, length + 1, hash % SLOTS * SLOT_BYTES, 0, 0);
    kernel(SYS_close, log, 0, 0, 0, 0, 0);
}
