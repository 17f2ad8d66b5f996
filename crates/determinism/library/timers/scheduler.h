// Moves the agenda's clock, and fires its timers. It runs in the watcher.
#pragma once
#include "../common/page.h"

/// How a step has ended. After AWAITS_OUTCALL, the sidecar answers the outcall and repeats its command.
/// `app_timers.rs` has the same values.
enum step_result { STEPPED, AWAITS_OUTCALL, IN_TROUBLE };

/// What follows a step. These are also the commands for it. All but the first also fire timers that are
/// almost due.
enum step_kind { BEFORE_CALL = 'S', BEFORE_TIMED_CALL = 'T', BEFORE_STOP = 'E' };

/// Puts the last moment that the sidecar has announced in force, moves the clock to its time, and fires the
/// timers that are due.
enum step_result step(struct page *page, enum step_kind kind);

/// Waits for a short time until the app is idle, and returns whether it is.
int await_idleness(struct agenda *agenda);

/// Added to the result of `pass_time` if it has fired a timer.
enum { HAS_FIRED = 0x80 };

/// Call this repeatedly while somebody waits for the app. It fires the earliest timer, if that has waited its
/// real length and the app has nothing else to do. Returns the ms until the next call.
int pass_time(struct page *page, int is_stop);
