// Takes the page into use when a program starts.
#include <stdlib.h>

#include "../common/idle.h"
#include "../common/outbound.h"
#include "../common/page.h"
#include "../common/reader.h"
#include "../common/system.h"
#include "../files/files.h"
#include "../process/workers.h"
#include "../random/devices.h"
#include "../runtimes/openssl.h"
#include "../runtimes/python.h"
#include "../time/monotonic.h"

static struct page *page;
static _Atomic int looked;

struct page *shared(void) {
    if (looked) return page;
    looked = 1;
    const char *path = getenv("BYZANTINE_PAGE");
    char *role = getenv("BYZANTINE_START");
    if (!path || (role && *role == OUTSIDER)) return NULL;
    struct page *found = map_page(path);
    if (!joins_app(found, path, role)) return NULL;
    watch_outbound(found, path);
    watch_reader(path);
    watch_workers(path);
    return page = found;
}

/// Before `main`.
__attribute__((constructor)) static void start(void) {
    resolve_all();
    if (!shared()) return;
    if (shared_with(AGREED_TIMING) && begin_agreed_timing(getenv("BYZANTINE_PAGE"), getenv(TIMING_VARIABLE))) {
        if (shared_with(AGREED_MONOTONIC)) agree_on_monotonic(page);
        else agree_on_durations();
    }
    watch_inherited();
    note_inherited_devices();
    place_python_objects();
    adopt_linked_openssl();
}
