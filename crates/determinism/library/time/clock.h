// Provides the agreed time, and converts the app's deadlines to the kernel's clocks.
#pragma once
#include <time.h>

#include "../common/page.h"

/// Returns the moment in force, or NULL if the app sees the real time.
struct moment *agreed(void);

/// Converts a deadline from the agreed wall clock to the kernel's, by which the kernel waits. A deadline too
/// early for the wall clock is treated as one of the monotonic clock.
struct timespec real_deadline(const struct timespec *deadline);

/// Moves a deadline from this thread's monotonic clock to the kernel's `clock`.
struct timespec real_monotonic_deadline(clockid_t clock, const struct timespec *deadline);
