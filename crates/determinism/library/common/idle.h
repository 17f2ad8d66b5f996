// Agreed timing: an app that asks for it does not see how fast its replica is.
#pragma once

#define TIMING_VARIABLE "BYZANTINE_AGREED_TIMING"

/// idle.c: takes the variable's value, or NULL, and returns whether it asks for agreed timing. The
/// first process that finds it also starts the watcher for the app that uses the page at `path`.
int begin_agreed_timing(const char *path, char *value);

/// Whether another thread of this process, or a child, is running or waiting for a processor or a disk.
int is_other_thread_running(void);
