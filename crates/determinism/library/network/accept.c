// Replaces `accept` and `accept4`, to notice that a process serves connections.
#include <stdint.h>

#include "../common/outbound.h"
#include "../process/shared_page.h"
#include "../process/symbols.h"
#include "../process/workers.h"
#include "../runtimes/threaded_start.h"
#include "../timers/timers.h"

static void before_accept(int listener) {
    end_threaded_start();
    note_serving();
    note_acceptor(shared(), listener);
    note_reached();
}

WRAP(int, accept, int listener, void *address, uint32_t *length) {
    return before_accept(listener), ORIGINAL(accept)(listener, address, length);
}

WRAP(int, accept4, int listener, void *address, uint32_t *length, int flags) {
    return before_accept(listener), ORIGINAL(accept4)(listener, address, length, flags);
}
