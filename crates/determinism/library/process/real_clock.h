// Reads the kernel's clocks, which the app may not see.
#pragma once
#include <stdint.h>
#include <time.h>

/// A clock of the kernel, in nanoseconds.
int64_t real_ns(clockid_t clock);
