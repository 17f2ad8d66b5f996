// Moves the agenda's clock, and fires its timers. It runs in the watcher.
#pragma once
#include "../common/page.h"

/// What a step has done. `app_timers.rs` has the same values.
enum step_result { NOTHING_FIRED, FIRED, OVERRAN };

/// Puts the last moment that the sidecar has announced in force, sets the clock to its time, and fires the
/// timers that are due. With `finishes_work` it also fires those that are at most a few ms away.
enum step_result step(struct page *page, int finishes_work);

/// Call this repeatedly while somebody waits for the app. It fires the earliest timer, if that has waited its
/// real length and the app has nothing else to do. Returns the ms until the next call, at least 1.
int pass_time(struct page *page);
