// Behavior V6: advances the clock of a goroutine that waits for it, so that the wait ends.
//
// The rule is that of library/time/polling.c. Each goroutine has its own advance, which starts at 0 with each
// request, and grows in steps, by the number of its readings and the lengths that it asked to wait.
//
// `go_wait` runs on a goroutine's stack, with the limits that agent_go.c describes.
#include <sys/mman.h>

#include "../../library/common/nanoseconds.h"
#include "../../library/common/upstreams.h"
#include "agent.h"

// A loop that sleeps: each round is a wait that expired, followed by a reading.
static const int64_t STEP = NS_PER_S, FIRST_STEP = 2 * (int64_t)NS_PER_S, MARGIN = 70 * NS_PER_MS;
/// After MANY_ROUNDS, a wait lasts at least 1 ms. A loop that sleeps until a time which the clock has
/// almost reached would otherwise spin.
enum { MIN_ROUNDS = 2, MANY_ROUNDS = 1000 };

// A loop that computes its waits from the clock, as a rate limiter does: while the clock stands, each is
// longer than the last. A few such waits are a backoff, which must not move the clock.
enum { MIN_RISES = 16 };

// A loop that spins: readings with no wait in between.
enum { SPINS = 1000000, SPINS_PER_MS = 5000 };

// A loop that computes until a time: readings at one place in the code, with at most MAX_GAP others in
// between, for half of the time for which the clock stands. Only this rule depends on the machine.
enum { MIN_STREAK = 50, MAX_GAP = 8, MAX_STREAK_MS = 30000 };

/// What a goroutine did in one moment. Times are in ns by the monotonic clock.
struct progress {
    uint64_t request;
    int64_t began, looked;           // its first action, and its latest reading or tick
    int64_t armed, armed_at;         // the length and start of its latest timer; `armed_at` is 0 for none
    int64_t slept, rounds, ticks, stepped;
    int64_t expired, rises;          // the length of its latest expired timer, and how many in a row were longer
    int64_t spins, spun;             // a count, and ms
    int64_t streak, gap, streak_began, overdue;
    uintptr_t place;                 // of the streak
    uint64_t acted_at;               // the `outcall_mark` of its latest action
    uint8_t has_waited, has_read;    // since its latest reading, and since it armed the timer
    uint8_t is_paced;                // by the clock, which then follows its waits exactly
};

/// What the clock showed in ms, and when by the monotonic clock. `at` is 0 for never.
struct sighting {
    int64_t shown, at;
};

/// A goroutine, or the code of a callback, for which only `progress` is used.
struct waiter {
    _Atomic uintptr_t descriptor;
    uint64_t id;
    uintptr_t callback; // the code for which a timer started it, or 0
    /// Its latest reading in whichever moment, and the latest that net/http made for a head.
    struct sighting last, for_head;
    /// For a thread that is sending a tick: the advance of the receiver in ms, plus 1.
    int64_t for_receiver;
    struct progress progress;
};

/// The runtime never frees a descriptor, so each keeps its place. In a program with more goroutines at
/// once, some get no advance.
enum { WAITER_BITS = 16, WAITERS = 1 << WAITER_BITS, PROBES = 32 };
static struct waiter *waiters;

void prepare_waits(void) {
    long at = SYSTEM(mmap, 0, WAITERS * sizeof *waiters, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1);
    if (at < 0) FAIL(EXIT_SETUP, "cannot provide the agreed time: ", error_text(at));
    // Entries are far apart, and each would take a huge page.
    SYSTEM(madvise, at, WAITERS * sizeof *waiters, MADV_NOHUGEPAGE);
    waiters = (struct waiter *)at;
}

/// Returns NULL if the goroutine has no place, and is not to get one or there is no room.
static struct waiter *find_place(const void *self, int claims) {
    uint64_t hash = (uintptr_t)self * 0x9e3779b97f4a7c15 >> (64 - WAITER_BITS);
    for (int i = 0; i < PROBES; i++) {
        struct waiter *place = &waiters[(hash + i) % WAITERS];
        uintptr_t owner = place->descriptor;
        if (!owner && !claims) break;
        if (!owner && __atomic_compare_exchange_n((uintptr_t *)&place->descriptor, &owner, (uintptr_t)self, 0,
                                                  __ATOMIC_RELAXED, __ATOMIC_RELAXED))
            return place;
        if (owner == (uintptr_t)self) return place;
    }
    return NULL;
}

/// The descriptor has the address of the `go` statement, and two words later that of the goroutine's code.
/// Their place differs between releases.
static uintptr_t callback_of(const struct goroutine *self) {
    enum { FIRST_WORD = 32, LAST_WORD = 40 };
    const uintptr_t *words = (const uintptr_t *)self;
    for (int i = FIRST_WORD; i <= LAST_WORD; i++)
        if (role_at(words[i]) == RUNS_CALLBACK) return words[i + 2];
    return 0;
}

/// Each run of a callback is a new goroutine. It goes on from where the one that set the timer was.
static void inherit(struct waiter *heir, uint64_t request) {
    const struct waiter *left = heir->callback ? find_place((void *)heir->callback, 0) : NULL;
    if (!left || left->progress.request != request) return;
    memcpy(&heir->progress, &left->progress, sizeof heir->progress);
    if (heir->progress.rounds < MIN_ROUNDS) heir->progress.rounds = MIN_ROUNDS;
}

/// Of several timers for the same code, the one that expires next is kept, so that some wait always counts.
static void bequeath(const struct progress *own, uintptr_t callback, int64_t real) {
    struct waiter *left = callback ? find_place((void *)callback, 1) : NULL;
    if (!left) return;
    int64_t passed = real - left->progress.armed_at, length = left->progress.armed;
    if (left->progress.request == own->request && passed < length && length - passed < own->armed) return;
    memcpy(&left->progress, own, sizeof *own);
}

/// The state of a goroutine in the moment `request`, or NULL if there is no room.
static struct waiter *waiter_of(const struct goroutine *self, uint64_t request, int64_t real) {
    static struct waiter spare;
    struct waiter *waiter = find_place(self, 1);
    if (!waiter && !is_foreground(self)) return NULL;
    if (!waiter) waiter = &spare;
    if (waiter->id != id_of(self)) {
        waiter->id = id_of(self), waiter->callback = callback_of(self);
        waiter->last.at = waiter->for_head.at = waiter->progress.request = 0;
        inherit(waiter, request);
    }
    if (waiter->progress.request != request) {
        memset(&waiter->progress, 0, sizeof waiter->progress);
        waiter->progress.request = request;
        waiter->progress.began = waiter->progress.looked = real;
        waiter->progress.acted_at = outcall_mark();
    }
    return waiter;
}

// ---- Waits ----

/// Forgets the goroutine's wait if it overlaps the app's wait for an outcall, and returns whether it does.
static int skip_outcall(struct progress *own) {
    if (!has_awaited_outcall(&own->acted_at)) return 0;
    own->armed_at = own->streak = 0;
    return 1;
}

static void count_wait(struct progress *own, int64_t ns) {
    const int64_t year = 365 * 86400 * (int64_t)NS_PER_S;
    if (ns > 0 && own->slept < year) own->slept += ns < year ? ns : year;
    own->has_waited = 1;
    own->armed_at = 0;
}

/// A timer or deadline counts once its time has passed, unless the goroutine has set another since.
static int count_timer(struct progress *own, int64_t real) {
    if (!own->armed_at || real - own->armed_at < own->armed) return 0;
    if (own->armed < own->expired) own->rises = 0;
    if (own->armed > own->expired && (++own->rises >= MIN_RISES || own->stepped)) own->is_paced = 1;
    own->expired = own->armed;
    count_wait(own, own->armed);
    return 1;
}

/// Of the timers for one `select`, the shortest ends the wait.
static void arm(struct progress *own, int64_t ns, int64_t real) {
    skip_outcall(own);
    count_timer(own, real);
    if (!own->armed_at || own->has_read || ns < own->armed) own->armed = ns;
    own->armed_at = real;
    own->has_read = 0;
}

static int64_t steps_for(const struct progress *own, int64_t rounds) {
    if (own->is_paced && rounds >= (own->stepped ? MIN_ROUNDS : MIN_RISES)) return own->slept;
    int64_t steps = (own->slept - MARGIN) / STEP * STEP;
    return rounds >= MIN_ROUNDS && steps >= FIRST_STEP ? steps : 0;
}

static int64_t advance_ms(const struct progress *own, int64_t stepped) {
    return (stepped + own->overdue) / NS_PER_MS + own->spun;
}

/// The goroutine that is blocked on a channel, or NULL. The runtime's `hchan` has a list of `sudog`.
/// Without the channel's lock the entry may be stale, so only a known descriptor is accepted.
static const struct goroutine *receiver_of(uintptr_t channel) {
    const struct goroutine *const *first = *(void **)(channel + (agent.go.minor < 23 ? 56 : 64));
    const struct goroutine *receiver = first ? *first : NULL;
    return receiver && find_place(receiver, 0) ? receiver : NULL;
}

/// Returns the advance of the time that the tick carries. The receiver's own clock moves only if it reads it.
static int64_t count_tick(const struct goroutine *receiver, uint64_t request, int64_t real) {
    struct waiter *waiter = receiver ? waiter_of(receiver, request, real) : NULL;
    if (!waiter) return 0;
    struct progress *own = &waiter->progress;
    // A ticker's wait has no length of its own. However late the tick is, a handler must see each step.
    int64_t waited = real - own->looked;
    if (!skip_outcall(own)) {
        if (!count_timer(own, real)) count_wait(own, waited > STEP && is_foreground(receiver) ? STEP : waited);
        own->ticks++;
    }
    own->looked = real;
    return advance_ms(own, steps_for(own, own->ticks + own->rounds));
}

/// Behavior V9: a timer that is set or that ticks then is the app's own, and no handler waits for it.
static int is_between_calls(void) {
    return HAS(agent.page->behavior, AGREED_TIMERS) && agent.page->answered == agent.page->running;
}

/// A function whose stack must grow starts again, and so calls this twice.
void go_wait(enum role role, const struct goroutine *self, int64_t arguments[4]) {
    if (role == PARSES_HEADER) return note_header(self, (const char *)arguments[0], arguments[1]);
    // The kernel's vDSO may need more stack than there is.
    struct timespec now = {0};
    SYSTEM(clock_gettime, CLOCK_MONOTONIC, &now);
    int64_t real = now.tv_sec * NS_PER_S + now.tv_nsec;
    uint64_t request = request_of(agent.page);
    struct waiter *waiter = waiter_of(self, request, real);
    if (role != SETS_DEADLINE && is_between_calls()) agent.page->agenda.has_real_timers = 1;
    if (role == SENDS_TICK) {
        // Since Go 1.23 this is how late the tick is, which would be subtracted from its time.
        arguments[3] = 0;
        if (waiter) waiter->for_receiver = 1 + count_tick(receiver_of(arguments[1]), request, real);
        return;
    }
    int64_t *length = &arguments[role == RESETS_TIMER || role == SETS_DEADLINE];
    if (!waiter || (role == SETS_DEADLINE && *length <= 0)) return;
    if (waiter->progress.rounds >= MANY_ROUNDS && *length < NS_PER_MS) *length = NS_PER_MS;
    arm(&waiter->progress, *length, real);
    // A closure starts with the address of its code.
    if (role == SETS_CALLBACK && arguments[1]) bequeath(&waiter->progress, *(uintptr_t *)arguments[1], real);
    if (role == RESETS_TIMER) bequeath(&waiter->progress, waiter->callback, real);
}

// ---- Readings ----

enum role role_at(uintptr_t address) {
    const struct go_time *time = &agent.go.time;
    for (int i = 0; i < time->count; i++)
        if (contains(time->functions[i].code, address)) return time->functions[i].role;
    return NO_ROLE;
}

struct reading {
    enum { BY_PROGRAM, FOR_DEADLINE, BY_RUNTIME, FOR_JITTER } kind;
    uintptr_t place; // in the code, as a hash of the callers
    int is_for_head; // net/http makes it for a head, or sets a deadline there
};

/// Follows the frame pointers. The longest chain is `runtimeNow`, `Now`, `Until`, `WithDeadlineCause`,
/// `WithDeadline` and `WithTimeout`. A deadline may also pass through wrappers of the connection.
static struct reading classify(const struct goroutine *self, const uintptr_t *frame) {
    enum { DEPTH = 6, DEADLINE_DEPTH = 24 };
    struct reading reading = {.kind = BY_PROGRAM};
    uintptr_t lowest = self->stack_start;
    int is_rest = 0, depth = DEPTH, caller = 1;
    for (int i = 0; i < depth && (uintptr_t)frame >= lowest && (uintptr_t)(frame + 2) <= self->stack_end; i++) {
        enum role role = role_at(frame[1]);
        if (role == COLLECTS_GARBAGE) reading.kind = BY_RUNTIME;
        if (role == MEASURES_JITTER && HAS(agent.page->behavior, GO_FIPS)) reading.kind = FOR_JITTER;
        if (role == CONVERTS_DEADLINE || (role == CONVERTS_TIMEOUT && is_rest)) reading.kind = FOR_DEADLINE;
        if (role == CONVERTS_DEADLINE) depth = DEADLINE_DEPTH;
        if (role == MAKES_TIME) caller = i + 1;
        reading.is_for_head |= role == READS_HEAD && (i <= caller || depth == DEADLINE_DEPTH);
        is_rest |= role == MEASURES_REST;
        reading.place = reading.place * 31 + frame[1];
        lowest = (uintptr_t)(frame + 2);
        frame = (const uintptr_t *)frame[0];
    }
    return reading;
}

static void count_spin(struct progress *own) {
    if (++own->spins < SPINS + (own->spun + 1) * SPINS_PER_MS) return;
    // The clock must not run ahead of the real one.
    int64_t due = own->began + ++own->spun * NS_PER_MS;
    struct timespec at = {due / NS_PER_S, due % NS_PER_S};
    SYSTEM(clock_nanosleep, CLOCK_MONOTONIC, TIMER_ABSTIME, &at);
}

static void count_streak(struct progress *own, uintptr_t place, int64_t stands, int64_t real) {
    if (own->has_waited || !own->streak || own->gap > MAX_GAP)
        own->place = place, own->streak = 0, own->streak_began = real;
    own->gap = own->place == place ? 0 : own->gap + 1;
    if (own->gap) return;
    int64_t patience = stands / 2 < MAX_STREAK_MS ? stands / 2 : MAX_STREAK_MS;
    int64_t late = real - own->streak_began - patience * NS_PER_MS;
    if (++own->streak >= MIN_STREAK && !own->spun && late > own->overdue) own->overdue += STEP;
}

static void count_reading(const struct goroutine *self, struct progress *own, uintptr_t place, int64_t stands,
                          int64_t real) {
    int may_spin = !skip_outcall(own);
    count_timer(own, real);
    count_streak(own, place, stands, real);
    if (own->has_waited) own->stepped = steps_for(own, ++own->rounds);
    else if (may_spin) count_spin(own);
    if (advance_ms(own, own->stepped) && is_foreground(self)) note_drift(agent.page, DRIFT_POLLING);
    own->has_waited = 0, own->has_read = 1, own->looked = real;
}

/// The clock may jump between the computation of a deadline and its use, as in net/http at the head of a
/// request. No more time has then passed than really did. In doubt, a deadline expires late.
static int64_t for_deadline(const struct sighting *origin, int64_t shown, int64_t real) {
    if (!origin->at) return shown;
    int64_t continued = origin->shown + (real - origin->at) / NS_PER_MS;
    return continued < shown ? continued : shown;
}

void note_real_time(const struct goroutine *self, int64_t ms, int64_t real) {
    struct waiter *waiter = waiter_of(self, request_of(agent.page), real);
    if (waiter) waiter->for_receiver = 0, waiter->for_head = waiter->last = (struct sighting){ms, real};
}

int64_t goroutine_time(const struct goroutine *self, const uintptr_t *frame, uint64_t request,
                       const struct moment *now, int64_t shared, int64_t real) {
    struct waiter *waiter = waiter_of(self, request, real);
    if (!waiter) return shared;
    struct progress *own = &waiter->progress;
    struct reading reading = waiter->for_receiver ? (struct reading){.kind = BY_RUNTIME} : classify(self, frame);
    if (reading.kind == FOR_JITTER) return REAL_TIME;
    if (reading.kind == BY_PROGRAM) count_reading(self, own, reading.place, now->stands, real);
    int64_t shown = now->time + (waiter->for_receiver ? waiter->for_receiver - 1 : advance_ms(own, own->stepped));
    waiter->for_receiver = 0;
    if (shown < shared) shown = shared;
    // While net/http reads a head, a wrapper of the connection may read the clock after the jump.
    struct sighting *origin = reading.is_for_head ? &waiter->for_head : &waiter->last;
    if (reading.kind == BY_PROGRAM) *origin = waiter->last = (struct sighting){shown, real};
    return reading.kind == FOR_DEADLINE ? for_deadline(origin, shown, real) : shown;
}
