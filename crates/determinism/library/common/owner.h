// Distinguishes a start of the app from another process in the app's container.
#pragma once
#include <stdint.h>

/// Returns true if this process, which has BYZANTINE_START=1, starts the app of the page at `path`. Returns
/// false if the process was started beside a running app, as by `kubectl exec`.
int starts_app(const char *path);

/// When this process began, in hundredths of a second since the machine's start; 0 without /proc.
uint64_t start_ticks(void);
