// Notices that several worker processes take turns with the requests.
#pragma once
#include "../common/page.h"

/// Maps `PAGE.workers` for the page at `path`, if that file exists.
void watch_workers(const char *path);

/// Records that this process is the first to have read the running request.
void note_turn(struct page *page);

/// Records that this process is about to call `accept`. `page` may be NULL.
void note_acceptor(struct page *page, int listener);
