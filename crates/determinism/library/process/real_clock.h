// Reads the kernel's clocks, for the library's own use.
#pragma once
#include <stdint.h>
#include <time.h>

/// A clock of the kernel, in nanoseconds.
int64_t real_ns(clockid_t clock);
