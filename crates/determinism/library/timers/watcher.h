// Starts and wakes the process that fires the app's timers.
#pragma once
#include "../common/page.h"

/// Starts the watcher for the page at `path`, unless one runs. Returns false if it cannot be started.
int ensure_watcher(struct page *page, const char *path);

/// During the app's start, forgets a watcher that was killed together with all the processes that it served.
void forget_dead_watcher(struct page *page);

void wake_watcher(struct agenda *agenda);
