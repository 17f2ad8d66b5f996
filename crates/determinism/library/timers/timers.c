// The app's side of agreed timers: one monotonic clock for all threads, and waits that only the watcher ends.
#include "timers.h"

#include <poll.h>
#include <stdlib.h>
#include <sys/prctl.h>

#include "../common/machine.h"
#include "../common/nanoseconds.h"
#include "../common/outbound.h"
#include "../common/system.h"
#include "../process/real_clock.h"
#include "../process/shared_page.h"
#include "../process/symbols.h"
#include "thread_names.h"
#include "watcher.h"

/// After FREE_READINGS without a wait, the clock advances by 1 ms for each READINGS_PER_MS, so that a loop that
/// polls it ends.
enum { FREE_READINGS = 100000, READINGS_PER_MS = 1000 };

/// `asyncio` turns without waiting until the clock is past a deadline, so its thread sees 1 µs more after this
/// many turns.
enum { IDLE_TURNS = 200 };

static struct agenda *agenda;
static int runtimes, is_server;
/// This process's entry, and that of the process which has forked it. A fork inherits them until it joins.
static struct member nobody, *_Atomic member = &nobody, *_Atomic parent = &nobody;
static _Atomic long joined;

static __thread __attribute__((tls_model("initial-exec"))) struct {
    int64_t clock, shown;   // the agenda's clock at the last reading, and the result of that reading
    int64_t skipped, lag;    // the agenda's sum of steps at the last reading, and the steps that it has not seen
    int64_t readings, turns; // since the clock moved or the thread waited
    int64_t used;            // its processor time at the last multiple of READINGS_PER_MS
    enum thread_role role;
    int64_t deadline, real_deadline; // of its last timer
    uint64_t turn;
    int position;
    int file, waits_for_file; // its latest `timerfd`, and whether the current timer stands for it
    int64_t file_deadline;    // 0: it is not set
} thread;

// ---- Processes ----

static struct member *take_member(int32_t own) {
    for (int i = 0; i < MEMBERS; i++)
        if (agenda->members[i].process == own) return &agenda->members[i];
    for (int i = 0; i < MEMBERS; i++) {
        int32_t none = 0;
        if (__atomic_compare_exchange_n((int32_t *)&agenda->members[i].process, &none, own, 0, __ATOMIC_SEQ_CST,
                                        __ATOMIC_SEQ_CST))
            return &agenda->members[i];
    }
    return &nobody;
}

/// Makes this process a member, and returns its ID.
static long join(void) {
    long own = SYSTEM(getpid);
    if (__atomic_exchange_n((long *)&joined, own, __ATOMIC_SEQ_CST) != own) {
        parent = member;
        member = take_member(own);
    }
    return own;
}

void agree_on_timers(enum runtime runtime) {
    struct page *page = shared_with(AGREED_TIMERS);
    if (!page || !page->start.time || getenv("BYZANTINE_READER")) return;
    // A program that the app runs for a request brings no watcher, which would live for another time on each replica.
    if (!page->starting && !page->agenda.watcher) return;
    forget_dead_watcher(page);
    agenda = &page->agenda;
    join();
    // The program that this one has replaced may have had threads.
    for (int i = 0; i < agenda->used && i < TIMERS; i++)
        if (agenda->timers[i].state >= TIMER_SET && agenda->timers[i].process == joined)
            agenda->timers[i].state = TIMER_FREE;
    if (!agenda->clock) {
        agenda->moved_at = real_ns(CLOCK_MONOTONIC);
        agenda->clock = monotonic_at(page->start.time);
    }
    if (ensure_watcher(page, getenv("BYZANTINE_PAGE"))) runtimes |= runtime;
}

int has_agreed_timers(void) { return runtimes; }

void note_stop(void) {
    join();
    member->is_stopping = 1;
    wake_watcher(agenda);
}

void note_contender(int change) { member->contenders += change; }

static void note_supervisor(void) {
    join();
    if (parent->role == NO_SERVER) parent->role = SUPERVISOR;
}

void note_listening(int file) {
    struct page *page = shared_with(AGREED_TIMERS);
    union address address;
    uint32_t length = sizeof address;
    if (!page || SYSTEM(getsockname, file, &address, &length)) return;
    int is_app = loopback_port() ? has_port(&address, length, loopback_port()) : address.v4.sin_family != AF_UNIX;
    if (is_app) page->agenda.listened_at = real_ns(CLOCK_MONOTONIC);
    if (is_app) forget_dead_watcher(page);
    if (runtimes) note_supervisor();
}

void note_serving(void) {
    is_server = 1;
    if (!runtimes) return;
    note_supervisor();
    member->role = SERVER;
}

int is_in_step(void) { return runtimes && agenda->is_stepping; }

void note_real_timer(void) {
    struct page *page = shared_with(AGREED_TIMERS);
    if (page && is_server && page->answered == page->running) page->agenda.has_real_timers = 1;
}

// ---- The clock ----

int64_t timer_clock(void) {
    int64_t now = agenda->clock, skipped = agenda->skipped;
    // After a step, a supervisor would kill its worker for its silence. So its main thread sees none.
    int is_supervisor = member->role == SUPERVISOR && member->process == SYSTEM(gettid);
    thread.lag = is_supervisor ? thread.lag + skipped - thread.skipped : 0;
    thread.skipped = skipped;
    if (now != thread.clock) thread.clock = now, thread.readings = thread.turns = 0;
    now -= thread.lag;
    if (thread.role != APP_THREAD) now += real_ns(CLOCK_MONOTONIC) - agenda->moved_at;
    return thread.shown = now > thread.shown ? now : thread.shown;
}

static enum thread_role find_role(void) {
    char name[16] = {0};
    SYSTEM(prctl, PR_GET_NAME, name);
    return thread.role = role_of_thread(name);
}

/// Call this after each READINGS_PER_MS readings. The JVM reads the clock for each class that it loads, and a
/// different number of times on each replica. Those readings are far apart.
static int is_polling(void) {
    int64_t before = thread.used;
    if (runtimes & JAVA && thread.readings <= FREE_READINGS) {
        thread.used = real_ns(CLOCK_THREAD_CPUTIME_ID);
        if (thread.readings > READINGS_PER_MS && thread.used - before > NS_PER_MS) thread.readings = READINGS_PER_MS;
    }
    return thread.readings > FREE_READINGS && find_role() == APP_THREAD;
}

int64_t read_timer_clock(void) {
    int64_t now = timer_clock();
    if (++thread.readings % READINGS_PER_MS || !is_polling()) return now;
    // A thread that slept here would look idle.
    while (real_ns(CLOCK_MONOTONIC) < agenda->moved_at + NS_PER_MS) SYSTEM(sched_yield);
    thread.clock = agenda->clock += NS_PER_MS;
    agenda->moved_at += NS_PER_MS;
    note_drift(shared(), DRIFT_POLLING);
    return timer_clock();
}

void uncount_timer_reading(void) {
    if (thread.readings) thread.readings--;
}

void note_end_of_wait(int64_t ns, int is_idle_turn) {
    if (!runtimes) return;
    if (ns) thread.readings = 0;
    thread.turns = is_idle_turn ? thread.turns + 1 : 0;
    if (runtimes & PYTHON && thread.turns == IDLE_TURNS) thread.shown += NS_PER_US, thread.turns = 0;
}

// ---- Waits ----

static void ignore(int signal) { (void)signal; }

/// Any handler interrupts a wait, so one of the app's own stays. The app may reset it, or block the signal, at
/// any time.
static void expect_signal(void) {
    struct sigaction action;
    const uint64_t mask = 1ULL << (TIMER_SIGNAL - 1);
    __auto_type original = LOOK_UP("sigaction", sigaction);
    if (!original(TIMER_SIGNAL, NULL, &action) && (action.sa_handler == SIG_DFL || action.sa_handler == SIG_IGN))
        original(TIMER_SIGNAL, &(struct sigaction){.sa_handler = ignore, .sa_flags = SA_RESTART | SA_ONSTACK}, NULL);
    SYSTEM(rt_sigprocmask, SIG_UNBLOCK, &mask, NULL, sizeof mask);
}

static struct timer *take_timer(void) {
    for (int tried = 0, at = thread.position; tried <= TIMERS; at = tried++) {
        int32_t free = TIMER_FREE;
        if (!__atomic_compare_exchange_n((int32_t *)&agenda->timers[at].state, &free, TIMER_TAKEN, 0,
                                         __ATOMIC_SEQ_CST, __ATOMIC_RELAXED))
            continue;
        for (int64_t used = agenda->used; used <= at;)
            __atomic_compare_exchange_n((int64_t *)&agenda->used, &used, at + 1, 0, __ATOMIC_SEQ_CST, __ATOMIC_SEQ_CST);
        return &agenda->timers[thread.position = at];
    }
    return NULL;
}

/// Whether a runtime waits for itself, which must not depend on calls. A short sleep is the pause of a lock, whose
/// other users may spin meanwhile. JavaScript and Java code never sleeps by these functions, but their runtimes do:
/// V8 measures the processor's frequency that way, when two threads first meet at a lock.
static int is_wait_of_runtime(enum timer_use use, int64_t ns) {
    int is_pause = use == FOR_SLEEP && ns <= NS_PER_MS;
    if (!(runtimes & (JAVA | NODE))) return is_pause;
    find_role();
    if (use != FOR_SLEEP) return thread.role != APP_THREAD;
    // The app's threads may all be waiting for this one, as for a safepoint.
    int holds_up_app = is_pause || thread.role == HELPER_THREAD || SYSTEM(gettid) == SYSTEM(getpid);
    if (holds_up_app && thread.role != BACKGROUND_THREAD)
        agenda->pause_ends = real_ns(CLOCK_MONOTONIC) + ns + NS_PER_MS;
    return 1;
}

void note_timer_file(int file, int64_t ns) {
    if (ns || file == thread.file) thread.file = file, thread.file_deadline = ns ? agenda->clock + ns : 0;
}

struct timer *set_timer(enum timer_use use, int64_t ns) {
    const int64_t longest = (int64_t)NS_PER_S * 86400 * 365 * 100;
    if (!runtimes || !ns) return NULL;
    int64_t now = agenda->clock, for_file = thread.file_deadline - now;
    thread.waits_for_file = use >= FOR_EVENTS && for_file > 0 && (ns < 0 || for_file < ns);
    if (thread.waits_for_file) ns = for_file;
    if (ns < 0 || ns > longest || is_wait_of_runtime(use, ns)) return NULL;
    long process = join();
    struct timer *timer = take_timer();
    if (!timer) return NULL;
    expect_signal();
    // An event loop waits for the same deadline again after each event.
    if (thread.deadline != now + ns)
        thread.deadline = now + ns, thread.real_deadline = real_ns(CLOCK_MONOTONIC) + ns, thread.turn = agenda->turn;
    timer->process = process, timer->thread = SYSTEM(gettid);
    timer->deadline = timer->earliest = thread.deadline;
    if (use == FOR_LOOP && runtimes & PYTHON) timer->earliest = ns > NS_PER_MS ? timer->deadline - NS_PER_MS : now + 1;
    timer->real_deadline = thread.real_deadline, timer->turn = thread.turn;
    timer->limit = (struct timespec){.tv_sec = 1LL << 33};
    agenda->waits++;
    timer->state = TIMER_SET;
    return timer;
}

int has_expired(struct timer *timer) {
    if (!timer || __atomic_exchange_n((int32_t *)&timer->state, TIMER_FREE, __ATOMIC_SEQ_CST) != TIMER_FIRED) return 0;
    if (!thread.waits_for_file) return 1;
    // The wait ends as interrupted, and the next one finds the file ready.
    struct itimerspec setting;
    if (SYSTEM(timerfd_gettime, thread.file, &setting)) return 0;
    setting.it_value = (struct timespec){.tv_nsec = 1};
    SYSTEM(timerfd_settime, thread.file, TIMER_ABSTIME, &setting, NULL);
    // That takes an interrupt, and a thread that slept until then would look idle.
    for (int64_t limit = real_ns(CLOCK_MONOTONIC) + 10 * NS_PER_MS; real_ns(CLOCK_MONOTONIC) < limit;)
        if (SYSTEM(ppoll, &((struct pollfd){thread.file, POLLIN, 0}), 1, &(struct timespec){})) break;
    return 0;
}
