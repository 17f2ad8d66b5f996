// Behavior V8: recognizes the work that a timer starts, outside any request.
#pragma once
#include "clock.h"

/// Records that this thread has read a request, or that its wait has ended before any timeout.
void note_work(void);

/// Records that a wait of this thread has expired after `ns`.
void note_timer(enum wait_kind kind, int64_t ns);

/// Whether this thread does such work now.
int is_background(struct page *page);
