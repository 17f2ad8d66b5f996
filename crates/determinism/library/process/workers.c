// The replicas' kernels pick different workers for a request, and workers differ in what they have drawn
// and remembered. This only reports them, in every behavior version, and changes nothing that the app sees.
#include "workers.h"

#include <fcntl.h>

#include "../common/system.h"
#include "../runtimes/threaded_start.h"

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
static void note_acceptor(int listener) {
    end_threaded_start();
    struct page *page = shared();
    if (!page || !record || record->are_several) return;
    struct flock lock = {.l_type = F_RDLCK, .l_start = INT64_MAX - 1, .l_len = 1};
    kernel(SYS_fcntl, listener, F_SETLK, (long)&lock, 0, 0, 0);
    lock.l_type = F_WRLCK;
    if (kernel(SYS_fcntl, listener, F_GETLK, (long)&lock, 0, 0, 0) || lock.l_type == F_UNLCK) return;
    record->are_several = 1;
    note_drift(page, DRIFT_WORKERS);
}

WRAP(int, accept, int listener, void *address, uint32_t *length) {
    return note_acceptor(listener), ORIGINAL(accept)(listener, address, length);
}

WRAP(int, accept4, int listener, void *address, uint32_t *length, int flags) {
    return note_acceptor(listener), ORIGINAL(accept4)(listener, address, length, flags);
}
