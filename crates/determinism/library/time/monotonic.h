// Behavior V6 with agreed timing: the monotonic clocks and the processor time. All times are in ns.
#pragma once
#include <time.h>

#include "../common/page.h"
#include "wait_kind.h"

/// Turns it on for this process.
void agree_on_monotonic(struct page *page);

int is_monotonic_agreed(void);

// ---- Only where it is on ----

int64_t read_monotonic(void);

/// What this thread is to see in place of the processor time `used`.
int64_t read_processor_time(int64_t used);

/// Whether a deadline that does not name its clock belongs to a monotonic one.
int is_monotonic_deadline(const struct timespec *deadline);

/// How long it is until a deadline, by this thread's clock; 0 if it has passed.
int64_t until_monotonic(const struct timespec *deadline);

/// Records that this thread has set a timer whose expiry arrives as an event; 0 if it has cleared it.
void monotonic_timer_set(int64_t ns);

// ---- These do nothing where it is off ----

/// Takes back the last reading, which the runtime made on this machine only.
void uncount_reading(void);

void monotonic_request_read(void);

void monotonic_wait_begins(void);

/// `ns` is the wait's timeout, negative for none.
void monotonic_wait_ends(enum wait_kind kind, int64_t ns, int expired);
