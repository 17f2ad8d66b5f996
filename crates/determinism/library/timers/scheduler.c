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

/// The time limit of a step after two in a row have exceeded theirs.
static const int64_t SHORT_LIMIT = 100 * NS_PER_MS;

/// Calls of `pass_time` that are further apart belong to different waits for the app.
static const int64_t GAP = 250 * NS_PER_MS;

enum { LONGEST_PAUSE_MS = 10 };

static int64_t real_now(void) { return real_ns(CLOCK_MONOTONIC); }

static int64_t later(int64_t one, int64_t other) { return one > other ? one : other; }

static struct timer *end_of(struct agenda *agenda) { return agenda->timers + (agenda->used < TIMERS ? agenda->used : TIMERS); }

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

static void fire(struct agenda *agenda, struct timer *timer) {
    int32_t set = TIMER_SET;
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

/// Waits until the app is idle, and returns false if it is still busy at the real time `limit`.
static int settle(struct agenda *agenda, enum excuse accepted, int64_t limit) {
    for (int64_t pause = 20 * NS_PER_US; !is_idle(agenda, accepted); pause = pause < NS_PER_MS ? 2 * pause : pause) {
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
    int is_overtime;
} stretch;

/// Like `settle`, but at the limit it excuses the threads that run. Returns whether it had to.
static int overruns(struct agenda *agenda, enum excuse accepted, int64_t limit) {
    if (settle(agenda, accepted, limit)) return 0;
    excuse_running(agenda);
    return 1;
}

enum step_result step(struct page *page, int finishes_work) {
    static int overruns_in_a_row;
    struct agenda *agenda = &page->agenda;
    const uint64_t sent = page->sent;
    const struct moment *next = &page->requests[sent & 1];
    const int64_t time = monotonic_at(next->time);
    const int64_t limit = real_now() + (overruns_in_a_row >= 2 ? SHORT_LIMIT : (int64_t)next->stands * NS_PER_MS);

    // The last call may have set a timer that its thread has not begun to wait for.
    grant_background_work(agenda->stepped != 0);
    int has_overrun = 0, has_fired = 0, is_settled = settle(agenda, BACKGROUND_WORK, limit);
    grant_background_work(0);
    if (repeat_signals(agenda) || !is_settled || (has_excused() && first_due(agenda, time)))
        has_overrun |= overruns(agenda, ENDLESS_WORK, limit);
    if (page->running != sent) continue_numbering(page);
    page->running = sent;
    page->starting = 0;
    for (int i = 0; i < MEMBERS; i++)
        if (agenda->members[i].is_stopping) agenda->members[i].is_stopping = 0;
    move_clock(agenda, time);

    for (;;) {
        struct timer *timer = first_due(agenda, agenda->clock);
        if (!timer && finishes_work && agenda->clock < time + DEFERRED_WORK) {
            timer = first_due(agenda, agenda->clock + SHORT_WAIT);
            if (timer) move_clock(agenda, timer->deadline);
        }
        if (!timer) break;
        fire(agenda, timer);
        has_fired = 1;
        has_overrun |= overruns(agenda, ENDLESS_WORK, has_overrun ? real_now() + SHORT_LIMIT : limit);
        if (real_now() > limit + NS_PER_S) break;
    }
    overruns_in_a_row = has_overrun ? overruns_in_a_row + 1 : 0;
    agenda->has_overrun |= has_overrun;
    agenda->is_crowded = has_excused();
    agenda->stepped = next->time;
    stretch = (struct stretch){0};
    return has_overrun ? OVERRAN : has_fired ? FIRED : NOTHING_FIRED;
}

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

int pass_time(struct page *page) {
    struct agenda *agenda = &page->agenda;
    int64_t real = real_now(), patience = (int64_t)present(page)->stands / 2 * NS_PER_MS;
    if (real - stretch.asked > GAP) stretch = (struct stretch){.began = real};
    stretch.asked = real;
    uint64_t was_idle_at = stretch.idle_at;
    stretch.idle_at = 0;
    repeat_signals(agenda);

    int64_t since = later(stretch.began, agenda->moved_at), stood = real - since;
    if ((stretch.is_overtime || stood > patience) && !is_idle(agenda, BACKGROUND_WORK)) {
        run_clock(page, stood);
        return 1;
    }
    struct timer *timer = first_due(agenda, INT64_MAX);
    if (!timer) return LONGEST_PAUSE_MS;
    int64_t left = later(timer->real_deadline, since + timer->deadline - agenda->clock) - real;
    if (left > 3 * NS_PER_MS) return pause_for(left - 3 * NS_PER_MS);

    uint64_t waits = agenda->waits;
    if (!is_idle(agenda, BACKGROUND_WORK)) return pause_for(stood / 8);
    stretch.idle_at = waits + 1;
    // The sidecar must have asked again since the app became idle. Its response may be waiting to be read.
    if (left > 0 || was_idle_at != agenda->waits + 1 || timer != first_due(agenda, INT64_MAX)) return 1;
    note_drift(page, DRIFT_EXPIRY);
    move_clock(agenda, timer->deadline);
    fire(agenda, timer);
    stretch.idle_at = settle(agenda, BACKGROUND_WORK, real + NS_PER_MS) ? agenda->waits + 1 : 0;
    return 1;
}
