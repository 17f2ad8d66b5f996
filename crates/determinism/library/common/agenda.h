// Defines the agenda: the part of the page that holds the app's timers and their clock.
//
// Threads enter their timed waits, and the watcher fires them. `src/timers.rs` reads the first fields. Times
// are in ns.
#pragma once
#include <stdint.h>
#include <time.h>

/// The name of the watcher's process.
#define TIMER_WATCHER "byz-timers"

enum timer_state { TIMER_FREE, TIMER_TAKEN, TIMER_SET, TIMER_FIRED };

/// A thread's timed wait.
struct timer {
    _Atomic int32_t state;
    int32_t process, thread;
    int64_t deadline;      // by the agenda's clock
    int64_t earliest;      // the deadline before the runtime rounded it up
    int64_t real_deadline; // when the wait has lasted its length, by the kernel's monotonic clock
    uint64_t turn;         // the agenda's, when the deadline was set
    struct timespec limit; // for the kernel: centuries away, and 0 once the timer has fired
};

/// A supervisor has forked a server, and accepts no connection itself. gunicorn's master is one.
enum member_role { NO_SERVER, SERVER, SUPERVISOR };

/// A process whose timers are on the agenda.
struct member {
    _Atomic int32_t process;
    _Atomic uint8_t role, is_stopping;
    _Atomic uint16_t contenders; // the threads of a JVM that wait for a mutex
};

/// The work of a timer has outlasted `app.timeout`, or has ended the server.
enum trouble { NO_TROUBLE, OVERRUN, CRASH };

enum { TIMERS = 8192, MEMBERS = 256 };

struct agenda {
    _Atomic int32_t watcher;         // its process ID; 0 if the app has no agreed timers
    _Atomic uint8_t trouble;         // the latest of a step
    _Atomic uint8_t has_real_timers; // a timer that is not on the agenda has fired between calls
    _Atomic uint8_t is_crowded;      // the last step has ended beside a running thread
    _Atomic uint8_t is_stepping;
    _Atomic int64_t stepped;         // the agreed time of the last step, in ms; 0 before the first

    _Atomic int64_t clock, skipped; // the second is the part that steps have added
    // By the kernel's monotonic clock: when `clock` last moved, when the app began to listen, and when the
    // latest pause of a runtime's own work ends.
    _Atomic int64_t moved_at, listened_at, pause_ends;
    _Atomic uint64_t turn;      // counts the steps and the fired timers
    _Atomic uint64_t waits;     // counts the timers that were set
    _Atomic uint32_t outcalls;  // counts the connections to upstreams
    _Atomic int32_t first;      // the app's first process
    _Atomic int64_t used;       // no timer from this position on was ever taken
    struct member members[MEMBERS];
    struct timer timers[TIMERS];
};

/// Monotonic clocks count from this time, in ms, so that they cannot be taken for the wall clock.
static const int64_t MONOTONIC_ORIGIN = 1500000000000;

/// What a monotonic clock shows at an agreed time in ms.
static inline int64_t monotonic_at(int64_t ms) { return (ms > MONOTONIC_ORIGIN ? ms - MONOTONIC_ORIGIN : 1) * 1000000; }
