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

static inline struct timespec to_timespec(int64_t ns) { return (struct timespec){ns / NS_PER_S, ns % NS_PER_S}; }
