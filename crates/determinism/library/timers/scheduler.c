// Fires one timer at a time, and only while the app is idle. The order of all the app's work therefore does not
// depend on the machine's speed.
#include "scheduler.h"

#include "../common/nanoseconds.h"
#include "../common/system.h"
#include "../process/real_clock.h"
#include "activity.h"
#include "timers.h"

/// Event loops defer work with timers up to SHORT_WAIT. A step follows them for at most DEFERRED_WORK.
static const int64_t SHORT_WAIT = 5 * NS_PER_MS, DEFERRED_WORK = 100 * NS_PER_MS;

/// A step crosses its first `span` in equal `rounds`, and the rest in one. Work that sleeps between its parts thus
/// goes on, and a long idle time does not multiply the runs of a job. After a stop, what is left is lost.
static const struct {
    int64_t span, rounds;
} FOR_CALL = {10 * (int64_t)NS_PER_S, 64}, FOR_STOP = {60 * (int64_t)NS_PER_S, 2000};

/// A stop would drop the timer of a delayed save. So the timers' clock goes this much further first, in rounds of
/// SHORT_WAIT.
static const int64_t STOP_GRACE = 2 * (int64_t)NS_PER_S;

/// How much of the delay of one timer the next may make up.
static const int64_t MOST_LATENESS = 10 * NS_PER_MS;

/// The time limit of a step after two have exceeded theirs, until the app is found idle.
static const int64_t SHORT_LIMIT = 100 * NS_PER_MS;

/// A stop may work until a time has passed, as the compaction of H2 does. Its clock runs after this.
static const int64_t STOP_PATIENCE = 2 * (int64_t)NS_PER_S;

/// Calls of `pass_time` that are further apart belong to different waits for the app.
static const int64_t GAP = 250 * NS_PER_MS;

/// A thread that has not left its wait this long after its timer has fired may never do so.
static const int64_t LONGEST_WAKING = 250 * NS_PER_MS;

enum { LONGEST_PAUSE_MS = 10 };

static int64_t real_now(void) { return real_ns(CLOCK_MONOTONIC); }

static int64_t later(int64_t one, int64_t other) { return one > other ? one : other; }

static struct timer *end_of(struct agenda *agenda) {
    return agenda->timers + (agenda->used < TIMERS ? agenda->used : TIMERS);
}

/// Equal deadlines go by the order in which they were set, and then by the order in which the threads began.
static int precedes(const struct timer *one, const struct timer *other) {
    if (one->deadline != other->deadline) return one->deadline < other->deadline;
    return one->turn != other->turn ? one->turn < other->turn : one->thread < other->thread;
}

/// The first of the timers that may be due at `time`, or NULL.
static struct timer *first_due(struct agenda *agenda, int64_t time) {
    struct timer *first = NULL;
    for (struct timer *timer = agenda->timers, *end = end_of(agenda); timer < end; timer++)
        if (timer->state == TIMER_SET && timer->earliest <= time && (!first || precedes(timer, first))) first = timer;
    return first;
}

static void move_clock(struct agenda *agenda, int64_t time) {
    agenda->moved_at = real_now();
    if (time > agenda->clock) agenda->clock = time;
    agenda->turn++;
}

/// The C library repeats an interrupted wait for a lock, but then reads its deadline again.
static void interrupt(struct timer *timer) {
    timer->limit.tv_sec = 0;
    if (SYSTEM(tgkill, timer->process, timer->thread, TIMER_SIGNAL) == -ESRCH) timer->state = TIMER_FREE;
}

static struct {
    const struct timer *timer;
    int64_t at; // a real time
} last_fired;

static void fire(struct agenda *agenda, struct timer *timer) {
    int32_t set = TIMER_SET;
    last_fired.timer = timer, last_fired.at = real_now();
    agenda->turn++;
    if (__atomic_compare_exchange_n((int32_t *)&timer->state, &set, TIMER_FIRED, 0, __ATOMIC_SEQ_CST, __ATOMIC_SEQ_CST))
        interrupt(timer);
}

/// A thread that was still running has missed its signal. Returns whether any timer is fired and not yet freed.
static int repeat_signals(struct agenda *agenda) {
    int any = 0;
    for (struct timer *timer = agenda->timers, *end = end_of(agenda); timer < end; timer++)
        if (timer->state == TIMER_FIRED) interrupt(timer), any = 1;
    return any;
}

/// A thread that repeats its wait with a past deadline still sleeps until the kernel's next timer interrupt.
static int is_at_rest(struct agenda *agenda, enum excuse accepted) {
    int is_waking = last_fired.timer && last_fired.timer->state == TIMER_FIRED;
    return !(is_waking && real_now() < last_fired.at + LONGEST_WAKING) && is_idle(agenda, accepted);
}

/// Waits until the app is idle, and returns false if it is still busy at the real time `limit`.
static int settle(struct agenda *agenda, enum excuse accepted, int64_t limit) {
    for (int64_t pause = 20 * NS_PER_US; !is_at_rest(agenda, accepted); pause = pause < NS_PER_MS ? 2 * pause : pause) {
        if (real_now() >= limit) return 0;
        SYSTEM(nanosleep, &(struct timespec){.tv_nsec = pause}, NULL);
    }
    return 1;
}

// ---- Between calls ----

/// What `pass_time` remembers of the current wait for the app.
static struct stretch {
    int64_t began, asked; // real times
    uint64_t idle_at;     // the agenda's count of waits when the last call found the app idle, plus 1; or 0
    int64_t lateness;     // of the last timer
    int is_overtime;
} stretch;

/// The step that is under way, or the last one.
static struct step {
    uint64_t moment;            // its number
    int64_t ms, micros;         // its agreed time
    int64_t round, length;      // the time of the current round, and that between two
    int64_t last_early, end;    // the latest time of an early round, and that of the last round
    int64_t limit;              // a real time
    uint32_t outcalls;          // those that the sidecar has been told of
    int has_fired, has_overrun;
} current;

static int overruns;

/// Waits for all work of the app. At the limit it excuses the threads that run.
static void await_work(struct agenda *agenda) {
    if (settle(agenda, ENDLESS_WORK, current.has_overrun ? real_now() + SHORT_LIMIT : current.limit)) return;
    excuse_running(agenda);
    current.has_overrun = 1;
}

/// The last call may have set a timer that its thread has not begun to wait for. Unless a timer is due, longer work
/// goes on.
static void await_timers(struct agenda *agenda) {
    grant_background_work(agenda->stepped != 0);
    int is_settled = settle(agenda, BACKGROUND_WORK, current.limit);
    grant_background_work(0);
    if (repeat_signals(agenda) || !is_settled || first_due(agenda, current.end)) await_work(agenda);
}

/// Lets the wall clock show the time of the current round.
static void show_round(struct page *page) {
    struct moment *moment = &page->requests[current.moment & 1];
    int64_t early = later(0, current.end - current.round);
    moment->time = current.ms - early / NS_PER_MS;
    moment->micros = early ? 0 : current.micros;
}

static void begin_step(struct page *page, int is_stop) {
    struct agenda *agenda = &page->agenda;
    const struct moment *moment = &page->requests[page->sent & 1];
    const int64_t began = real_now(), limit = began + (int64_t)moment->stands * NS_PER_MS;
    current = (struct step){page->sent, moment->time, moment->micros, .end = monotonic_at(moment->time),
                            .limit = overruns >= 2 && !is_stop ? began + SHORT_LIMIT : limit,
                            .outcalls = current.outcalls};
    await_timers(agenda);
    if (!current.has_overrun && !has_excused()) overruns = 0, current.limit = limit;

    const __auto_type most = is_stop ? FOR_STOP : FOR_CALL;
    current.round = agenda->clock / NS_PER_MS * NS_PER_MS;
    const int64_t span = current.end - current.round < most.span ? current.end - current.round : most.span;
    current.length = later(1, (span / NS_PER_MS + most.rounds - 1) / most.rounds) * NS_PER_MS;
    current.last_early = current.round + span;

    show_round(page);
    continue_numbering(page);
    page->running = current.moment;
    page->starting = 0;
    for (int i = 0; i < MEMBERS; i++)
        if (agenda->members[i].is_stopping) agenda->members[i].is_stopping = 0;
    agenda->is_stepping = 1;
}

static void skip_to(struct agenda *agenda, int64_t time) {
    if (time > agenda->clock) agenda->skipped += time - agenda->clock;
    move_clock(agenda, time);
}

/// Moves both clocks to the next round in which a timer is due, or to the last. The rounds do not depend on the
/// deadlines, because those of a runtime's own timers differ between replicas.
static void begin_round(struct page *page) {
    do current.round += current.length;
    while (current.round <= current.last_early && !first_due(&page->agenda, current.round));
    if (current.round > current.last_early || current.has_overrun) current.round = current.end;
    show_round(page);
    skip_to(&page->agenda, current.round);
}

/// Returns the next timer of the step, after moving the clock to it, or NULL.
static struct timer *next_timer(struct page *page, enum step_kind kind) {
    struct agenda *agenda = &page->agenda;
    struct timer *timer = first_due(agenda, agenda->clock);
    current.has_overrun |= timer && real_now() > current.limit;
    while (current.round < current.end && (!timer || current.has_overrun))
        begin_round(page), timer = first_due(agenda, agenda->clock);
    if (timer) return real_now() < current.limit + NS_PER_S ? timer : NULL;
    while (kind == BEFORE_STOP && !timer && !current.has_overrun && current.round < current.end + STOP_GRACE)
        skip_to(agenda, current.round += SHORT_WAIT), timer = first_due(agenda, agenda->clock);
    if (kind != BEFORE_TIMED_CALL || current.has_overrun || agenda->clock >= current.end + DEFERRED_WORK) return timer;
    timer = first_due(agenda, agenda->clock + SHORT_WAIT);
    if (timer) skip_to(agenda, timer->deadline);
    return timer;
}

enum step_result step(struct page *page, enum step_kind kind) {
    struct agenda *agenda = &page->agenda;
    if (current.moment == page->sent) await_work(agenda);
    else begin_step(page, kind == BEFORE_STOP);
    for (struct timer *timer;;) {
        // A thread that waits for the sidecar looks idle.
        if (current.outcalls != agenda->outcalls && real_now() < current.limit)
            return current.outcalls = agenda->outcalls, AWAITS_OUTCALL;
        if (!(timer = next_timer(page, kind))) break;
        fire(agenda, timer);
        current.has_fired = 1;
        await_work(agenda);
    }
    // The clock may have been ahead of the step from its beginning.
    move_clock(agenda, current.end);
    agenda->is_stepping = 0;
    overruns += current.has_overrun;
    enum trouble trouble = current.has_overrun ? OVERRUN : NO_TROUBLE;
    if (current.has_fired && has_server_ended(agenda)) trouble = CRASH;
    if (trouble) agenda->trouble = trouble;
    agenda->is_crowded = has_excused();
    agenda->stepped = current.ms;
    stretch = (struct stretch){0};
    return trouble ? IN_TROUBLE : STEPPED;
}

int await_idleness(struct agenda *agenda) { return settle(agenda, BACKGROUND_WORK, real_now() + GAP / 2); }

// ---- Within a call, a start or a stop ----

static int pause_for(int64_t ns) {
    return ns < NS_PER_MS ? 1 : ns < LONGEST_PAUSE_MS * NS_PER_MS ? ns / NS_PER_MS : LONGEST_PAUSE_MS;
}

/// Lets the clock follow the real one, so that the timeout of work that never ends expires.
static void run_clock(struct page *page, int64_t stood) {
    struct agenda *agenda = &page->agenda;
    stretch.is_overtime = 1;
    note_drift(page, DRIFT_OVERTIME);
    struct timer *timer = first_due(agenda, agenda->clock + stood);
    move_clock(agenda, timer ? timer->deadline : agenda->clock + stood);
    if (timer) fire(agenda, timer);
}

/// The real time until a timer has waited its length.
static int64_t time_left(struct agenda *agenda, const struct timer *timer) {
    int64_t since = later(stretch.began, agenda->moved_at);
    return later(timer->real_deadline, since + timer->deadline - agenda->clock) - stretch.lateness - real_now();
}

int pass_time(struct page *page, int is_stop) {
    struct agenda *agenda = &page->agenda;
    int64_t real = real_now(), patience = is_stop ? STOP_PATIENCE : (int64_t)present(page)->stands / 2 * NS_PER_MS;
    if (real - stretch.asked > GAP) stretch = (struct stretch){.began = real};
    stretch.asked = real;
    uint64_t was_idle_at = stretch.idle_at;
    stretch.idle_at = 0;
    repeat_signals(agenda);

    int64_t stood = real - later(stretch.began, agenda->moved_at);
    if ((stretch.is_overtime || stood > patience) && !is_idle(agenda, BACKGROUND_WORK)) {
        run_clock(page, stood);
        return 1;
    }
    struct timer *timer = first_due(agenda, INT64_MAX);
    if (!timer) return LONGEST_PAUSE_MS;
    int64_t left = time_left(agenda, timer);
    if (left > 3 * NS_PER_MS) return pause_for(left - 3 * NS_PER_MS);

    uint64_t waits = agenda->waits;
    if (!is_at_rest(agenda, BACKGROUND_WORK)) return pause_for(stood / 8);
    stretch.idle_at = waits + 1;
    // The sidecar must have asked again since the app became idle. Its response may be waiting to be read.
    if (left > 0 || was_idle_at != agenda->waits + 1 || timer != first_due(agenda, INT64_MAX)) return 1;
    note_drift(page, DRIFT_EXPIRY);
    stretch.lateness = -left < MOST_LATENESS ? -left : MOST_LATENESS;
    move_clock(agenda, timer->deadline);
    fire(agenda, timer);
    stretch.idle_at = settle(agenda, BACKGROUND_WORK, real + NS_PER_MS) ? agenda->waits + 1 : 0;
    timer = first_due(agenda, INT64_MAX);
    return HAS_FIRED | !(stretch.idle_at && timer && time_left(agenda, timer) <= 0);
}
