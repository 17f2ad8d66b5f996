// Starts agreed timing, and detects whether the app's threads are running. With agreed timing, an app does not
// see how fast its replica is.
#pragma once

#define TIMING_VARIABLE "BYZANTINE_AGREED_TIMING"

/// Returns true if `value`, the value of TIMING_VARIABLE or NULL, turns on agreed timing. The first process
/// that calls this function with agreed timing also starts the watcher for the page at `path`.
int begin_agreed_timing(const char *path, char *value);

/// Whether another thread of this process, or a child, is running or waiting for a processor or a disk.
int is_other_thread_running(void);
