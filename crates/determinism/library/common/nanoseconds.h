// Converts between nanoseconds and other units of time.
#pragma once
#include <stdint.h>
#include <time.h>

enum { NS_PER_US = 1000, NS_PER_MS = 1000000, NS_PER_S = 1000000000 };

/// Nanoseconds, saturated so that sums of a few cannot overflow.
static inline int64_t to_ns(int64_t seconds, int64_t ns) {
    const int64_t most = 4000000000;
    return (seconds > most ? most : seconds < -most ? -most : seconds) * NS_PER_S + ns % NS_PER_S;
}

/// A reading of the wall clock: whole milliseconds, and the microseconds beyond them.
static inline struct timespec wall_time(int64_t ms, int64_t micros) {
    return (struct timespec){ms / 1000, ms % 1000 * NS_PER_MS + micros * NS_PER_US};
}

static inline struct timespec to_timespec(int64_t ns) { return (struct timespec){ns / NS_PER_S, ns % NS_PER_S}; }
