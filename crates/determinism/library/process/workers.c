// Detects and reports an app with several worker processes, in every behavior version. Nothing that the app
// sees changes.
//
// The replicas' kernels pick different workers for a request, and workers differ in what they have drawn and
// remembered.
#include "workers.h"

#include <fcntl.h>

#include "../common/system.h"

/// The content of the file `PAGE.workers`; `src/workers.rs` reads the first field.
static struct record {
    _Atomic uint64_t are_several;
    _Atomic uint64_t turns; // the requests that any process has read
} *record;

void watch_workers(const char *path) { record = map_beside(path, ".workers", sizeof *record); }

/// Detects workers that have a socket each, or get connections from their master: a process reads a request
/// again after another process has read one. That never happens to a worker that replaces another, or serves a
/// single connection.
void note_turn(struct page *page) {
    static _Atomic uint64_t own_turn;
    if (!record) return;
    uint64_t turn = ++record->turns;
    if (own_turn && turn != own_turn + 1) record->are_several = 1;
    own_turn = turn;
    if (record->are_several) note_drift(page, DRIFT_WORKERS);
}

/// Detects workers that share a listening socket, also behind a proxy. Each worker takes a lock on the socket,
/// which no child inherits and which ends with its process. The lock is on a byte that no app locks, in case
/// the descriptor is a file.
void note_acceptor(struct page *page, int listener) {
    if (!page || !record || record->are_several) return;
    struct flock lock = {.l_type = F_RDLCK, .l_start = INT64_MAX - 1, .l_len = 1};
    kernel(SYS_fcntl, listener, F_SETLK, (long)&lock, 0, 0, 0);
    lock.l_type = F_WRLCK;
    if (kernel(SYS_fcntl, listener, F_GETLK, (long)&lock, 0, 0, 0) || lock.l_type == F_UNLCK) return;
    record->are_several = 1;
    note_drift(page, DRIFT_WORKERS);
}
