// Agreed timing: an app that asks for it does not see how fast its replica is.
#pragma once
#include <stdint.h>
#include <time.h>

#define TIMING_VARIABLE "BYZANTINE_AGREED_TIMING"

/// idle.c: takes the variable's value, or NULL, and returns whether it asks for agreed timing. The
/// first process that finds it also starts the watcher for the app that uses the page at `path`.
int begin_agreed_timing(const char *path, char *value);

/// Whether another thread of this process, or a child, is running or waiting for a processor or a disk.
int is_other_thread_running(void);

// ---- legacy/durations.c: before behavior V6, which has time/monotonic.h ----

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
