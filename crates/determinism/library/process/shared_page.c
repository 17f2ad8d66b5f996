// Maps the page and the files beside it, when this process first needs the page.
#include "shared_page.h"

#include <stdlib.h>

#include "../common/outbound.h"
#include "../common/reader.h"
#include "../common/refused_writes.h"
#include "workers.h"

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
    watch_refused_writes(path);
    watch_workers(path);
    return page = found;
}
