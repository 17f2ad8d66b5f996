// Behavior V2: advances the wall clock of a thread that polls it, so that the wait ends.
//
// Replicas run at different speeds, so the result must not depend on how long anything took:
// - Each thread has its own advance, which starts at 0 with each request. Background threads cannot
//   move a handler's clock.
// - The clock moves only when it is read, in steps that the loop sees one by one. A loop therefore
//   ends at the first step past its deadline, however many rounds each replica needed to get there.
// - It never moves further than the time that really passed.
// - Waits and spins that overlap the app's wait for an outcall do not count. Those around it do, so
//   that a loop which calls an upstream until a deadline ends.
#include "polling.h"

#include "../common/idle.h"
#include "../common/nanoseconds.h"
#include "../common/system.h"
#include "../common/upstreams.h"
#include "../legacy/durations.h"
#include "../process/real_clock.h"
#include "../process/shared_page.h"
#include "../random/timer_threads.h"
#include "../timers/timers.h"
#include "monotonic.h"

// A loop that sleeps: each round is a wait that expired, followed by a reading.
static const int64_t STEP = NS_PER_S;
/// The clock is frozen until the thread has slept this long, and then jumps ahead by as much.
static const int64_t FIRST_STEP = 2 * (int64_t)NS_PER_S;
/// Keeps the thresholds away from round totals, where jitter would decide whether they are reached.
static const int64_t MARGIN = 70 * NS_PER_MS;
enum {
    MIN_ROUNDS = 2,
    /// An event loop that wakes more often than this per reading runs timers of its own.
    MAX_WAKEUPS = 8,
    /// A round in which the app may have been waiting for real work counts as its length divided by this.
    DOUBT = 4,
};

/// Behavior V6: after so long without a request, an idle event loop sees the clock run. Its heartbeat
/// would otherwise stop, as uvicorn's does, and its supervisor would kill it.
static const int64_t IDLE = 10 * (int64_t)NS_PER_S;

// A loop that spins: readings with nothing in between.
enum {
    SPINS = 1000000,
    SPINS_PER_MS = 5000,
    /// A reading after a yield, such as a turn of an idle event loop, counts this many times.
    YIELD_SPINS = 20,
    /// Processor time is measured from here on, so that ordinary requests do not pay for it.
    MEASURED_FROM = 1000,
    /// Before behavior V6: with more processor time per reading, the thread is computing.
    SPIN_NS = 1000,
};
/// Before behavior V6: after this much processor time, a slower loop counts as spinning too.
static const int64_t SLOW_SPIN = 10 * (int64_t)NS_PER_S;

/// What a thread did since it last read the wall clock.
struct round {
    int64_t expired[WAIT_KINDS];
    int64_t last_wakeup;
    uint64_t other_readings;
    unsigned wakeups;
    uint8_t has_waited, had_events, has_yielded;
};

static __thread __attribute__((tls_model("initial-exec"))) struct {
    uint64_t request;
    struct round round;
    int64_t began;                   // at the first reading, by the monotonic clock
    int64_t slept, rounds, stepped;  // `rounds` is a count; the others are in ns
    int64_t idle_since;              // when its first round outside a request ended, by the monotonic clock
    int64_t others_cpu;              // the processor time of the other threads, at the end of the last round
    int64_t spins, spun;             // the readings in a tight loop, and the ms that they have added
    int64_t first_cpu, window_cpu;   // its processor time when the first and the latest count of spins began
    uint64_t read_at;                // the `outcall_mark` of its latest reading
} thread;

/// The timeout of the current wait, plus 1; 0 if it has no deadline. The kernel's clock would give a
/// length that depends on how long the thread took to begin its wait.
static __thread __attribute__((tls_model("initial-exec"))) int64_t until_deadline;

/// The `outcall_mark` of the current wait's beginning.
static __thread __attribute__((tls_model("initial-exec"))) uint64_t waiting_since;

void note_waiting(void) {
    until_deadline = 0;
    waiting_since = outcall_mark();
    monotonic_wait_begins();
}

void note_deadline(int64_t ns) { until_deadline = shared_with(STEADY_CLOCK) ? ns + 1 : 0; }

int64_t time_to_deadline(void) { return until_deadline - 1; }

/// The runtime has read a monotonic clock to compute the deadline for its lock. That reading must not count.
void note_contention(void) {
    if (thread.round.other_readings) thread.round.other_readings--;
    uncount_reading();
}

void note_wait(enum wait_kind kind, int64_t ns, int expired) {
    struct round *round = &thread.round;
    if (until_deadline) ns = until_deadline - 1;
    count_wait(ns, expired);
    monotonic_wait_ends(kind, ns, expired);
    note_end_of_wait(ns, !ns && expired && kind == WAIT_EVENTS);
    if (ns != 0 && !has_agreed_timers()) note_wakeup(expired);
    if (ns >= NS_PER_S && expired && !has_agreed_timers()) note_real_timer();
    if (ns && is_in_step()) {
        // The step moves the wall clock itself.
        thread.request = 0;
    } else if (ns == 0) {
        round->has_yielded |= expired;
    } else if (!expired) {
        // A lock that was obtained after some timeouts, like Python's GIL, was not a sleep.
        if (kind == WAIT_EVENTS) round->had_events = 1;
        else round->expired[kind] = 0;
    } else if (ns > 0 && !has_awaited_outcall(&waiting_since)) {
        round->has_waited = 1;
        if (__builtin_add_overflow(round->expired[kind], ns, &round->expired[kind]))
            round->expired[kind] = 0;
        if (kind == WAIT_EVENTS) round->last_wakeup = ns, round->wakeups++;
    }
}

void note_other_clock(void) { thread.round.other_readings++; }

static void count_idleness(void) {
    int64_t real = real_ns(CLOCK_MONOTONIC);
    if (!thread.idle_since) thread.idle_since = real;
    int64_t idle = (real - thread.idle_since) / STEP * STEP;
    if (idle >= IDLE && idle > thread.stepped) thread.stepped = idle;
}

/// Returns how much of a round in an event loop counts as sleep. All timers of the loop share one thread, so
/// the round may not be the handler's. It therefore counts for less, and never for more than one step.
static int64_t slept_in_event_loop(const struct round *round) {
    if (!round->wakeups) return 0;
    // A slow machine would otherwise move the clock of a handler that waits for its workers.
    struct page *page = shared_with(STEADY_CLOCK);
    if (page && (page->starting || page->answered != page->running) && is_other_thread_running()) return 0;
    if (page && (page->starting || page->answered == page->running)) count_idleness();
    int64_t slept = round->wakeups > MAX_WAKEUPS ? round->last_wakeup : round->expired[WAIT_EVENTS];
    int64_t others = real_ns(CLOCK_PROCESS_CPUTIME_ID) - real_ns(CLOCK_THREAD_CPUTIME_ID);
    int others_work = thread.rounds && others - thread.others_cpu > slept / 20;
    thread.others_cpu = others;
    int64_t most = thread.stepped ? STEP : STEP / 2;
    if (slept > most) slept = most;
    return round->had_events || others_work ? slept / DOUBT : slept;
}

static void count_sleep(const struct round *round) {
    int64_t slept = slept_in_event_loop(round);
    for (int kind = 0; kind < WAIT_EVENTS; kind++) slept += round->expired[kind];
    if (!slept) return;
    thread.slept += slept;
    int64_t steps = (thread.slept - MARGIN) / STEP * STEP;
    if (++thread.rounds >= MIN_ROUNDS && steps >= FIRST_STEP && steps > thread.stepped) thread.stepped = steps;
}

/// Delays a thread whose clock would otherwise run ahead of the real one.
static void keep_pace(void) {
    int64_t due = thread.began + thread.stepped + thread.spun * NS_PER_MS;
    struct timespec at = to_timespec(due);
    kernel(SYS_clock_nanosleep, CLOCK_MONOTONIC, TIMER_ABSTIME, (long)&at, 0, 0, 0);
}

/// Before behavior V6: starts the count again if the thread computes between its readings. The
/// processor's speed decides that, so replicas can differ.
static void excuse_computing(int64_t before) {
    if (before < MEASURED_FROM && thread.spins >= MEASURED_FROM)
        thread.first_cpu = thread.window_cpu = real_ns(CLOCK_THREAD_CPUTIME_ID);
    if (before < SPINS && thread.spins >= SPINS) {
        int64_t cpu = real_ns(CLOCK_THREAD_CPUTIME_ID);
        int is_computing = cpu - thread.window_cpu > (int64_t)SPINS * SPIN_NS;
        if (is_computing && cpu - thread.first_cpu < SLOW_SPIN) thread.spins = MEASURED_FROM;
        thread.window_cpu = cpu;
    }
}

static void count_spins(int count) {
    thread.spins += count;
    if (!shared_with(STEADY_CLOCK)) excuse_computing(thread.spins - count);
    if (thread.spins < SPINS + (thread.spun + 1) * SPINS_PER_MS) return;
    thread.spun++;
    keep_pace();
}

int64_t advance(struct page *page) {
    return thread.request == request_of(page) ? thread.stepped / NS_PER_MS + thread.spun : 0;
}

int64_t note_reading(struct page *page) {
    uint64_t request = request_of(page);
    if (thread.request != request) {
        thread = (__typeof__(thread)){.request = request, .began = real_ns(CLOCK_MONOTONIC), .read_at = outcall_mark()};
        return 0;
    }
    const struct round *round = &thread.round;
    int may_spin = !has_awaited_outcall(&thread.read_at);
    if (round->has_waited) count_sleep(round);
    else if (may_spin && round->has_yielded) count_spins(YIELD_SPINS);
    // A loop that also reads a monotonic clock ends by that clock, so it does not count as spinning.
    else if (may_spin && !round->other_readings && !round->had_events) count_spins(1);
    thread.round = (struct round){0};
    if (thread.stepped || thread.spun) note_drift(page, DRIFT_POLLING);
    return thread.stepped / NS_PER_MS + thread.spun;
}
