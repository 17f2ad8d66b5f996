// Replaces the functions that report processor time. A loop may be bounded by processor time, so polling.c
// counts these calls like readings of a monotonic clock.
#include <sys/resource.h>
#include <sys/times.h>

#include "../common/nanoseconds.h"
#include "../process/symbols.h"
#include "monotonic.h"
#include "polling.h"

enum { NS_PER_TICK = NS_PER_S / 100 };

WRAP(clock_t, clock, void) {
    note_other_clock();
    clock_t us = ORIGINAL(clock)();
    return is_processor_time_agreed() && us >= 0 ? read_processor_time(us * NS_PER_US) / NS_PER_US : us;
}

static int64_t ns_of(struct timeval time) { return to_ns(time.tv_sec, time.tv_usec * NS_PER_US); }

WRAP(int, getrusage, int whose, struct rusage *usage) {
    note_other_clock();
    int result = ORIGINAL(getrusage)(whose, usage);
    if (result || !is_processor_time_agreed()) return result;
    int64_t ns = read_processor_time(ns_of(usage->ru_utime) + ns_of(usage->ru_stime));
    usage->ru_utime = (struct timeval){ns / NS_PER_S, ns % NS_PER_S / NS_PER_US};
    usage->ru_stime = (struct timeval){0};
    return 0;
}

WRAP(clock_t, times, struct tms *usage) {
    clock_t ticks = ORIGINAL(times)(usage);
    if (!is_processor_time_agreed()) return ticks;
    note_other_clock();
    if (usage) {
        int64_t used = (usage->tms_utime + usage->tms_stime) * NS_PER_TICK;
        *usage = (struct tms){.tms_utime = read_processor_time(used) / NS_PER_TICK};
    }
    return read_monotonic() / NS_PER_TICK;
}
