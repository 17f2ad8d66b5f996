// Gives the library access to the page of this process.
#pragma once
#include "../common/page.h"

/// Returns the page, or NULL if this process does not belong to an app. The first call maps the page.
struct page *shared(void);

/// Returns the page if the service's behavior version has `feature`, one of common/behavior.h. Otherwise
/// returns NULL.
static inline struct page *shared_with(uint64_t feature) {
    struct page *page = shared();
    return page && HAS(page->behavior, feature) ? page : NULL;
}
