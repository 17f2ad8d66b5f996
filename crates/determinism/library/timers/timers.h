// Behavior V9: puts the timed waits of Node.js, CPython and the JVM on the agenda, and gives them its clock.
// All times are in ns.
#pragma once
#include <signal.h>

#include "../common/page.h"

/// Interrupts the wait of a timer that has fired. A process without a handler ignores it.
#define TIMER_SIGNAL SIGURG

enum runtime { NODE = 1, PYTHON = 2, JAVA = 4 };

/// Gives this process agreed timers, if its app has an agreed start and is not a reader.
void agree_on_timers(enum runtime runtime);

/// The runtimes of this process that have agreed timers; 0 if it has none.
int has_agreed_timers(void);

// ---- Call these only if `has_agreed_timers` ----

/// What the monotonic clocks show this thread.
int64_t timer_clock(void);

/// The same for a reading that the program makes. The clock advances for a thread that polls it.
int64_t read_timer_clock(void);

/// Removes the last reading from this thread's count.
void uncount_timer_reading(void);

/// Records that this thread has set a `timerfd` to expire in `ns`, or has cleared it with 0.
void note_timer_file(int file, int64_t ns);

/// Records that this thread begins (1) or ends (-1) a wait for a mutex.
void note_contender(int change);

/// Lets time pass for the app, because this process was told to stop. A signal handler may call it.
void note_stop(void);

// ---- These do nothing unless `has_agreed_timers` ----

enum timer_use {
    /// A sleep with a length.
    FOR_SLEEP,
    /// A wait for a lock, or a sleep until a deadline.
    FOR_DEADLINE,
    FOR_EVENTS,
    /// Like FOR_EVENTS, with a timeout that an event loop may have rounded up to milliseconds.
    FOR_LOOP,
};

/// Enters a wait of `ns`, negative for no timeout. The caller must then wait until the timer's `limit`, or
/// without a timeout. Returns NULL if the wait keeps its own timeout.
struct timer *set_timer(enum timer_use use, int64_t ns);

/// The signal mask for the wait of a timer, which may be NULL.
#define MASK_FOR(timer, mask) \
    ((timer) && (mask) ? (const void *)&(uint64_t[16]){*(const uint64_t *)(mask) & ~(1ULL << (TIMER_SIGNAL - 1))} \
                       : (const void *)(mask))

/// Frees a timer after its wait, and returns whether that has expired. NULL has not. Keeps `errno`.
int has_expired(struct timer *timer);

/// Whether the watcher is firing the timers that were due between calls.
int is_in_step(void);

/// Records the end of any wait. `is_idle_turn` means that it had the timeout 0 and found no event.
void note_end_of_wait(int64_t ns, int is_idle_turn);

// ---- For every process ----

/// Records that `file` has begun to listen.
void note_listening(int file);

/// Records that this process takes connections itself.
void note_serving(void);

/// Records that a long wait without a timer on the agenda has expired.
void note_real_timer(void);
