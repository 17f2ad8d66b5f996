// Notices that several worker processes take turns with the requests.
#pragma once
#include "../common/page.h"

/// Maps the record beside the page at `path`, if there is one.
void watch_workers(const char *path);

/// This process is the first to have read the running request.
void note_turn(struct page *page);

/// Records that this process is about to call `accept`. `page` may be NULL.
void note_acceptor(struct page *page, int listener);
