// Makes the monotonic clocks and the processor time independent of the machine. This applies with agreed
// timing, from behavior V6 on.
//
// When the sidecar announces a request, the monotonic clock is set to that request's time, and a new period
// begins. The clock then advances separately for each thread, by the time that the thread has waited, until the
// request is long over. The sidecar announces a request before it connects, so no timeout of that connection
// spans the step.
//
// A process with agreed timers has the monotonic clock of timers/timers.c instead.
#include "monotonic.h"

#include "../common/nanoseconds.h"
#include "../common/system.h"
#include "../process/real_clock.h"
#include "../process/symbols.h"
#include "../timers/timers.h"

/// After a response the clock stays frozen for this long, for work that follows the response. Then the clock
/// runs, so that the timers of an idle app expire.
static const int64_t AFTER_RESPONSE = 3 * (int64_t)NS_PER_S;
/// The clock also runs if no request has arrived this long after the app's start.
static const int64_t LONGEST_START = 30 * (int64_t)NS_PER_S;
/// A supervisor process is assumed to work for less than this after its timeout has expired.
static const int64_t SUPERVISING = 100 * (int64_t)NS_PER_MS;

/// Python's event loop reads the clock until it is past a deadline, so after LATE_READINGS the clock advances
/// by LATENESS. Other waits end exactly at their deadline, so that their sum does not show how often a
/// background timer has split a wait.
enum { LATE_READINGS = 1000, LATENESS = NS_PER_US };

/// After FREE_READINGS without a wait, each reading advances the clock by SPIN_STEP, so that a loop that polls
/// it ends.
enum { FREE_READINGS = 100000, SPIN_STEP = NS_PER_US };

enum { ANNOUNCED, ANSWERED, TAG_BITS = 24 };

static struct page *page;
static int has_read_request, is_node;

/// Node.js aborts if a thread's clock shows less than when that thread began.
static __thread __attribute__((tls_model("initial-exec"))) struct {
    int64_t lowest;
    uint64_t running_in; // the period of the thread's first reading, if the clock ran then
} first;

static __thread __attribute__((tls_model("initial-exec"))) struct thread {
    uint64_t period;
    int64_t base, moved, spun; // the thread's clock shows the sum; `moved` is negative while the clock lags
    int64_t readings;          // since its last wait
    int has_read_head, is_early, is_at_deadline;
    int64_t wait_began, timed_out;      // the start and expiry of its last wait, by the kernel's clock; 0: no expiry
    int64_t interrupted, interruptions; // a timeout, and for how long events have cut it short
    int64_t timer_due, timer_end;       // when its latest timer expires, by the kernel's clock and as a value of `moved`
} thread;

static int is_start(uint64_t period) { return period & 1; }

/// Returns a number that identifies the app's start, or the last request that was announced. It is never 0, the
/// period of a new thread.
static uint64_t current_period(void) {
    uint64_t sent = page->sent;
    return sent * 2 + 2 + (page->starting && page->running == sent);
}

/// Returns when any process of the app first noticed `event` in this period, by the kernel's clock. If none
/// has, records and returns `real`, or returns 0 if `real` is 0.
static int64_t noticed(int event, uint64_t period, int64_t real) {
    const uint64_t mask = (1 << TAG_BITS) - 1;
    uint64_t seen = page->noticed[event], ours = (uint64_t)(real / NS_PER_MS) << TAG_BITS | (period & mask);
    while ((seen ^ ours) & mask) {
        if (!real) return 0;
        // A thread that was held up must not replace the record of a later period.
        if (period != current_period()) return real;
        if (__atomic_compare_exchange_n((uint64_t *)&page->noticed[event], &seen, ours, 0, __ATOMIC_RELAXED,
                                        __ATOMIC_RELAXED))
            seen = ours;
    }
    return (int64_t)(seen >> TAG_BITS) * NS_PER_MS;
}

static const struct moment *moment_of(uint64_t period) {
    return is_start(period) ? &page->start : &page->requests[(period / 2 - 1) & 1];
}

/// Sets this thread's clock if a new period has begun, and returns whether one has.
static int enter_period(int64_t real) {
    uint64_t period = current_period();
    if (thread.period == period) return 0;
    int64_t began = noticed(ANNOUNCED, period, real), ms = moment_of(period)->time;
    // The time is 0 for an app that starts with the real time.
    if (!ms) ms = (real_ns(CLOCK_REALTIME) - (real - began)) / NS_PER_MS;
    int64_t base = monotonic_at(ms);
    int64_t own = thread.base + thread.moved + thread.spun;
    int is_early = base < first.lowest;
    if (is_early) base = first.lowest;
    thread = (struct thread){.period = period, .base = base, .is_early = is_early, .timed_out = thread.timed_out};
    // A supervisor that wakes just after a step of the clock, as gunicorn's does, would kill its workers for
    // their silence. So its clock lags until an event wakes it.
    int supervises = !has_read_request && thread.timed_out && real - thread.timed_out < SUPERVISING;
    if (supervises && own < base) thread.moved = own - base;
    return 1;
}

/// Returns how long the period has lasted if the clock is running, or 0 if the clock is frozen.
static int64_t running_for(int64_t real) {
    uint64_t period = thread.period;
    int is_answered = !is_start(period) && page->answered == period / 2 - 1;
    int64_t answered = noticed(ANSWERED, period, is_answered ? real : 0);
    int64_t elapsed = real - noticed(ANNOUNCED, period, real);
    if (answered && real - answered >= AFTER_RESPONSE) return elapsed;
    // A wait that the library does not see must end too, and before the request's timeout.
    if (elapsed < (is_start(period) ? LONGEST_START : (int64_t)moment_of(period)->stands / 2 * NS_PER_MS)) return 0;
    note_drift(page, DRIFT_OVERTIME);
    return elapsed;
}

static int64_t shown(int64_t real) {
    if (has_agreed_timers()) return timer_clock();
    enter_period(real);
    if (thread.timer_due && real >= thread.timer_due) {
        if (thread.timer_end > thread.moved) thread.moved = thread.timer_end;
        thread.timer_due = 0;
        thread.is_at_deadline = 1;
        note_drift(page, DRIFT_TIMER);
    }
    if (thread.is_early) note_drift(page, DRIFT_EARLY);
    int64_t running = running_for(real);
    if (running && running > thread.moved + thread.spun) thread.moved = running - thread.spun;
    int64_t now = thread.base + thread.moved + thread.spun;
    if (!first.lowest && running && is_node) first.running_in = thread.period;
    if (first.running_in == thread.period) first.lowest = now;
    else if (!first.lowest) first.lowest = thread.base;
    return now;
}

/// Counts a reading, and advances the clock of a thread that polls it. Delays that thread if its clock would
/// run ahead of the real one.
static void count_reading(int64_t real) {
    enter_period(real);
    if (++thread.readings > LATE_READINGS && thread.is_at_deadline) thread.moved += LATENESS, thread.is_at_deadline = 0;
    if (thread.readings <= FREE_READINGS) return;
    thread.spun += SPIN_STEP;
    if (thread.spun % NS_PER_MS) return;
    note_drift(page, DRIFT_POLLING);
    struct timespec due = to_timespec(noticed(ANNOUNCED, thread.period, real) + thread.moved + thread.spun);
    kernel(SYS_clock_nanosleep, CLOCK_MONOTONIC, TIMER_ABSTIME, (long)&due, 0, 0, 0);
}

// ---- Readings ----

void agree_on_monotonic(struct page *shared) {
    page = shared;
    is_node = find_anywhere("node_module_register") != NULL;
    enter_period(real_ns(CLOCK_MONOTONIC));
}

int is_monotonic_agreed(void) { return page || has_agreed_timers(); }

int is_processor_time_agreed(void) { return page != NULL; }

int64_t read_monotonic(void) {
    if (has_agreed_timers()) return read_timer_clock();
    int64_t real = real_ns(CLOCK_MONOTONIC);
    count_reading(real);
    return shown(real);
}

/// The result is at least 1 s, because a program may divide by it.
int64_t read_processor_time(int64_t used) {
    int64_t real = real_ns(CLOCK_MONOTONIC);
    count_reading(real);
    return NS_PER_S + thread.spun + (running_for(real) ? used : 0);
}

void uncount_reading(void) {
    if (has_agreed_timers()) return uncount_timer_reading();
    if (page && thread.readings && thread.readings-- > FREE_READINGS) thread.spun -= SPIN_STEP;
}

void monotonic_request_read(void) {
    if (!page) return;
    has_read_request = 1;
    thread.period = 0;
    enter_period(real_ns(CLOCK_MONOTONIC));
    thread.has_read_head = 1;
}

// ---- Waits ----

int is_monotonic_deadline(const struct timespec *deadline) {
    int64_t now = shown(real_ns(CLOCK_MONOTONIC)) / NS_PER_S;
    return deadline->tv_sec < now + MONOTONIC_ORIGIN / 1000 / 2;
}

int64_t until_monotonic(const struct timespec *deadline) {
    int64_t real = real_ns(CLOCK_MONOTONIC), now = shown(real), at = to_ns(deadline->tv_sec, deadline->tv_nsec);
    // A program that asks the kernel directly has deadlines far below the agreed clock.
    if (real < now / 2 && at < now / 2) now = real;
    return at > now ? at - now : 0;
}

void monotonic_wait_begins(void) {
    if (!page) return;
    int64_t real = real_ns(CLOCK_MONOTONIC);
    enter_period(real);
    thread.wait_began = real;
}

/// While the clock is frozen, an event loop asks for the whole timeout again after each event, such as a health
/// check. Returns true if that has gone on for so long that the timeout counts as expired.
static int is_overdue(int64_t ns, int64_t real) {
    if (thread.interrupted != ns) thread.interrupted = ns, thread.interruptions = 0;
    thread.interruptions += real - thread.wait_began;
    return thread.interruptions >= ns && thread.interruptions >= AFTER_RESPONSE;
}

void monotonic_wait_ends(enum wait_kind kind, int64_t ns, int expired) {
    if (!page || !ns) return;
    int64_t real = real_ns(CLOCK_MONOTONIC);
    thread.timed_out = expired ? real : 0;
    thread.readings = 0;
    if (!expired && thread.moved < 0) thread.moved = 0;
    int counts = ns > 0 && (expired || (kind == WAIT_EVENTS && is_overdue(ns, real)));
    if (counts) thread.moved += ns, thread.interrupted = 0, thread.is_at_deadline = 1;
    int is_in_request = !enter_period(real) && thread.has_read_head && !has_agreed_timers();
    if (is_in_request && counts && kind == WAIT_EVENTS) note_drift(page, DRIFT_TIMER);
}

void monotonic_timer_set(int64_t ns) {
    if (has_agreed_timers()) return;
    int64_t real = real_ns(CLOCK_MONOTONIC);
    shown(real);
    thread.timer_due = ns ? real + ns : 0;
    thread.timer_end = thread.moved + ns;
}
