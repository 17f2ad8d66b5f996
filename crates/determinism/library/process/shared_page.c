// Maps the page and the files beside it, when this process first needs the page.
#include "shared_page.h"

#include <stdlib.h>

#include "../common/outbound.h"
#include "../common/reader.h"
#include "../common/refused_writes.h"
#include "fresh_tmp.h"
#include "workers.h"

extern char **environ;

static struct page *page;
static _Atomic int looked;

struct page *shared(void) {
    if (looked) return page;
    looked = 1;
    const char *path = getenv("BYZANTINE_PAGE");
    char *role = getenv("BYZANTINE_START");
    if (!path || (role && *role == OUTSIDER)) return NULL;
    struct page *found = map_page(path);
    int is_first = role && *role == FIRST;
    if (!joins_app(found, path, role)) return NULL;
    if (is_first && HAS(found->behavior, FRESH_TMP)) renew_tmp();
    watch_outbound(found, path, &environ);
    watch_reader(path);
    watch_refused_writes(path);
    watch_workers(path);
    return page = found;
}
