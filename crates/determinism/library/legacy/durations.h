// Declares the monotonic clock of agreed timing before behavior V6. Later versions use time/monotonic.h.
#pragma once
#include <stdint.h>
#include <time.h>

/// Lets the monotonic clock of this process stand still during requests.
void agree_on_durations(void);

/// Replaces a reading of the monotonic clock with what this thread is to see.
void show_monotonic(struct timespec *reading);

/// Moves a deadline from this thread's monotonic clock to the kernel's.
struct timespec after_duration(const struct timespec *deadline);

/// Lets this thread's clock run, because it has set a timer.
void release_durations(void);

/// Records the end of a wait with a timeout of `ns`.
void count_wait(int64_t ns, int expired);
