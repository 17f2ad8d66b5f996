// What the clock, the functions that wait, and the detection of polling loops share.
#pragma once
#include <time.h>

#include "../common/page.h"

/// The moment in force, or NULL where the program sees the real time.
struct moment *agreed(void);

/// The kernel waits by its own wall clock, so a deadline that was computed from the agreed one is
/// moved there. One within 30 years of 1970 belongs to a monotonic clock.
struct timespec real_deadline(const struct timespec *deadline);

/// Moves a deadline from this thread's monotonic clock to the kernel's `clock`.
struct timespec real_monotonic_deadline(clockid_t clock, const struct timespec *deadline);
