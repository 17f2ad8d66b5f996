// The replicas' kernels pick different workers for a request, and workers differ in what they have drawn
// and remembered. This only reports them, in every behavior version, and changes nothing that the app sees.
#include "workers.h"

#include <fcntl.h>

#include "../common/system.h"

/// The content of the file `PAGE.workers`; `src/workers.rs` reads the first field.
static struct record {
    _Atomic uint64_t are_several;
    _Atomic uint64_t turns; // the requests that any process has read
} *record;

void watch_workers(const char *path) { record = map_beside(path, ".workers", sizeof *record); }

/// Finds workers that have a socket each, or get connections from their master. One that replaces
/// another, or serves a single connection, never has a turn after another's.
void note_turn(struct page *page) {
    static _Atomic uint64_t own_turn;
    if (!record) return;
    uint64_t turn = ++record->turns;
    if (own_turn && turn != own_turn + 1) record->are_several = 1;
    own_turn = turn;
    if (record->are_several) note_drift(page, DRIFT_WORKERS);
}

/// Finds workers that share a socket, also behind a proxy. Each leaves a lock on it, which no child
/// inherits and which ends with its process. No app locks that byte, should the descriptor be a file's.
void note_acceptor(struct page *page, int listener) {
    if (!page || !record || record->are_several) return;
    struct flock lock = {.l_type = F_RDLCK, .l_start = INT64_MAX - 1, .l_len = 1};
    kernel(SYS_fcntl, listener, F_SETLK, (long)&lock, 0, 0, 0);
    lock.l_type = F_WRLCK;
    if (kernel(SYS_fcntl, listener, F_GETLK, (long)&lock, 0, 0, 0) || lock.l_type == F_UNLCK) return;
    record->are_several = 1;
    note_drift(page, DRIFT_WORKERS);
}
