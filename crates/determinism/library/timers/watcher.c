// Implements `byz-timers`, the process that fires the app's timers. It lives as long as a process has agreed
// timers.
//
// In a pod the sidecar cannot see the app's processes. So it sends commands to the socket `PAGE.timers`, and
// gets one byte in reply to each. Until the app listens, and while it stops, time passes without a command.
#include "watcher.h"

#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <sys/prctl.h>
#include <sys/signalfd.h>
#include <sys/socket.h>

#include "../common/nanoseconds.h"
#include "../common/system.h"
#include "../common/watchers.h"
#include "../process/real_clock.h"
#include "../process/shared_page.h"
#include "../process/symbols.h"
#include "activity.h"
#include "scheduler.h"

/// The commands besides those of `enum step_kind`. `app_timers.rs` has the same values.
enum command { AWAIT_IDLENESS = 'I', PASS = 'P', PASS_IF_DOWN = 'D' };

/// All processes of an app get SIGTERM at a restart point. This long after the watcher, the app has got it too,
/// even if it has no handler that would say so.
static const int64_t SIGNAL_DELAY = 500 * NS_PER_MS;

/// When the watcher got SIGTERM, by the kernel's monotonic clock; 0 if not since the last step.
static int64_t terminated_at;

/// PASS_IF_DOWN does nothing this soon after the app has begun to listen: the sidecar's next check may pass.
static const int64_t JUST_LISTENING = 2 * (int64_t)NS_PER_S;

/// The ms between looks for members that have ended: usually, and for a second after a signal.
enum { USUAL_PAUSE = 1000, SHORT_PAUSE = 2 };

enum { LISTENER, SIGNALS, FIRST_CLIENT, SOURCES = 32 };

static int is_stopping(struct page *page) {
    for (int i = 0; i < MEMBERS; i++)
        if (page->agenda.members[i].is_stopping) return 1;
    return terminated_at && real_ns(CLOCK_MONOTONIC) - terminated_at > SIGNAL_DELAY;
}

static uint8_t obey(struct page *page, char command) {
    if (command == BEFORE_CALL || command == BEFORE_TIMED_CALL || command == BEFORE_STOP)
        return terminated_at = 0, step(page, command);
    if (command == AWAIT_IDLENESS) return await_idleness(&page->agenda);
    int is_new = real_ns(CLOCK_MONOTONIC) - page->agenda.listened_at < JUST_LISTENING;
    return command == PASS_IF_DOWN && is_new ? HAS_FIRED - 1 : pass_time(page, is_stopping(page));
}

static void serve(struct page *page, struct pollfd *client) {
    char command;
    if (SYSTEM(read, client->fd, &command, 1) == 1) {
        uint8_t reply = obey(page, command);
        SYSTEM(sendto, client->fd, &reply, 1, MSG_NOSIGNAL | MSG_DONTWAIT);
    } else {
        SYSTEM(close, client->fd);
        client->fd = -1;
    }
}

static void admit(struct pollfd sources[SOURCES]) {
    long client = SYSTEM(accept4, sources[LISTENER].fd);
    int place = FIRST_CLIENT;
    while (place < SOURCES && sources[place].fd >= 0) place++;
    if (place < SOURCES) sources[place].fd = client < 0 ? -1 : client;
    else SYSTEM(close, client);
}

static int passes_by_itself(struct page *page) {
    return is_stopping(page) || (page->starting && !page->agenda.listened_at);
}

static int replace_watcher(struct agenda *agenda, int32_t old, int32_t new) {
    return __atomic_compare_exchange_n((int32_t *)&agenda->watcher, &old, new, 0, __ATOMIC_SEQ_CST, __ATOMIC_SEQ_CST);
}

/// A process becomes a member before it looks for a watcher, so one of the two sees the other.
static int is_needed(struct agenda *agenda, int32_t own) {
    if (agenda->watcher != own) return 0;
    if (has_members(agenda)) return 1;
    return replace_watcher(agenda, own, 0) && has_members(agenda) && replace_watcher(agenda, 0, own);
}

/// Returns a descriptor for the signals after which a member may end soon. No signal but SIGKILL ends the
/// watcher, because the app's shutdown needs it.
static long take_signals(void) {
    const uint64_t all = ~0ULL, wanted = 1ULL << (SIGURG - 1) | 1ULL << (SIGTERM - 1) | 1ULL << (SIGINT - 1);
    SYSTEM(rt_sigprocmask, SIG_SETMASK, &all, NULL, sizeof all);
    SYSTEM(prctl, PR_SET_PDEATHSIG, SIGURG);
    return SYSTEM(signalfd4, -1, &wanted, sizeof wanted);
}

static _Noreturn void watch(struct page *page, long listener) {
    struct pollfd sources[SOURCES];
    for (int i = 0; i < SOURCES; i++) sources[i] = (struct pollfd){-1, POLLIN, 0};
    SYSTEM(prctl, PR_SET_NAME, TIMER_WATCHER);
    // It must outlive a helper of the app's start whose process group is killed, as `timeout` does.
    const long group = SYSTEM(getpgid, page->agenda.first);
    SYSTEM(setpgid, 0, group);
    SYSTEM(prctl, PR_SET_TIMERSLACK, NS_PER_US);
    sources[LISTENER].fd = close_all_but(listener);
    sources[SIGNALS].fd = take_signals();
    const int32_t own = SYSTEM(getpid);
    replace_watcher(&page->agenda, -1, own);
    for (int64_t signaled = 0, checked = 0;;) {
        int64_t real = real_ns(CLOCK_MONOTONIC);
        int is_passing = passes_by_itself(page);
        int64_t pause = (is_passing || real - signaled < NS_PER_S ? SHORT_PAUSE : USUAL_PAUSE) * NS_PER_MS;
        if (real - checked >= pause) {
            if (!is_needed(&page->agenda, own)) break;
            checked = real;
            if (passes_by_itself(page)) pass_time(page, is_stopping(page));
        }
        struct timespec timeout = to_timespec(pause);
        if (SYSTEM(ppoll, sources, SOURCES, &timeout) <= 0) continue;
        struct signalfd_siginfo signal;
        if (sources[SIGNALS].revents && SYSTEM(read, sources[SIGNALS].fd, &signal, sizeof signal) > 0) {
            signaled = real_ns(CLOCK_MONOTONIC), checked = 0;
            if (signal.ssi_signo != SIGURG) terminated_at = signaled;
        }
        for (int i = FIRST_CLIENT; i < SOURCES; i++)
            if (sources[i].revents) serve(page, &sources[i]);
        if (sources[LISTENER].revents) admit(sources);
    }
    for (;;) SYSTEM(exit_group, 0);
}

/// The /proc of another PID namespace would show the watcher other processes.
static int has_own_proc(void) {
    char link[DIGITS + 1] = {0};
    const char *digits = link;
    return SYSTEM(readlinkat, AT_FDCWD, "/proc/self", link, DIGITS) > 0 && (long)take_number(&digits) == SYSTEM(getpid);
}

void forget_dead_watcher(struct page *page) {
    struct agenda *agenda = &page->agenda;
    int32_t watcher = agenda->watcher;
    if (page->starting && watcher > 0 && has_own_proc() && !is_alive(watcher) && !has_members(agenda))
        replace_watcher(agenda, watcher, 0);
}

/// An app may kill all its child processes, to cancel a job.
WRAP(int, kill, pid_t process, int signal) {
    struct page *page = signal == SIGKILL || signal == SIGSTOP ? shared_with(AGREED_TIMERS) : NULL;
    return page && process > 0 && process == page->agenda.watcher ? 0 : ORIGINAL(kill)(process, signal);
}

int ensure_watcher(struct page *page, const char *path) {
    struct agenda *agenda = &page->agenda;
    if (!has_own_proc()) return 0;
    // -1 stands for a watcher that is being started.
    if (!replace_watcher(agenda, 0, -1)) return 1;
    long listener = listen_beside(path, ".timers");
    // A child without an exit signal is invisible to the app's `wait` calls.
    long child = listener < 0 ? listener : SYSTEM(clone);
    if (!child) watch(page, listener);
    if (listener >= 0) SYSTEM(close, listener);
    replace_watcher(agenda, -1, child > 0 ? child : 0);
    return child > 0;
}

void wake_watcher(struct agenda *agenda) {
    int32_t watcher = agenda->watcher;
    // Another process that has since got this ID ignores the signal.
    if (watcher > 0) SYSTEM(kill, watcher, SIGURG);
}
