// Distinguishes threads that run on a timer from those that work for the request, from behavior V3 on.
#pragma once
#include "../common/page.h"

/// Records that this thread has read a request.
void note_request_read(void);

/// Records the end of a wait, and whether its timeout expired.
void note_wakeup(int expired);

/// Whether this thread runs only because its timer has expired. Call it for each draw.
int runs_on_timer(struct page *page);
