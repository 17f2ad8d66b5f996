// Gives the library access to the page of this process.
#pragma once
#include "../common/page.h"

/// The page, or NULL for a program that has none. Takes it into use at the first call.
struct page *shared(void);

/// The page if the service has a feature of `behavior.h`, else NULL.
static inline struct page *shared_with(uint64_t feature) {
    struct page *page = shared();
    return page && HAS(page->behavior, feature) ? page : NULL;
}
