// Declares the monotonic clocks and the processor time of agreed timing, from behavior V6 on. All times are in
// ns.
#pragma once
#include <time.h>

#include "../common/page.h"
#include "wait_kind.h"

/// Turns on the agreed monotonic clock for this process.
void agree_on_monotonic(struct page *page);

int is_monotonic_agreed(void);

int is_processor_time_agreed(void);

/// What this thread is to see in place of the processor time `used`, if `is_processor_time_agreed`.
int64_t read_processor_time(int64_t used);

// ---- Call these only if `is_monotonic_agreed` ----

int64_t read_monotonic(void);

/// Whether a deadline that does not name its clock belongs to a monotonic one.
int is_monotonic_deadline(const struct timespec *deadline);

/// How long it is until a deadline, by this thread's clock; 0 if it has passed.
int64_t until_monotonic(const struct timespec *deadline);

/// Records that this thread has set a timer for `ns`, whose expiry arrives as an event. 0 means that the timer
/// was cleared.
void monotonic_timer_set(int64_t ns);

// ---- These do nothing unless `is_monotonic_agreed` ----

/// Removes the last reading from this thread's count, because the runtime may have made it on this replica
/// only.
void uncount_reading(void);

void monotonic_request_read(void);

void monotonic_wait_begins(void);

/// `ns` is the wait's timeout, negative for none.
void monotonic_wait_ends(enum wait_kind kind, int64_t ns, int expired);
