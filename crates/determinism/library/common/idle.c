// Implements the watcher, a child of the app's first process that tells the sidecar when the app is idle.
//
// In a pod the sidecar cannot see the app's processes. So the sidecar connects to the socket `PAGE.idle`, and
// gets one byte once no thread of the first process or its descendants has run for QUIET_NS.
#include "idle.h"

#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdint.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <time.h>

#include "agenda.h"
#include "system.h"
#include "watchers.h"

/// How long the app must be asleep to count as idle. This is longer than the shortest timers, with which event
/// loops defer work, and shorter than the periods of a runtime's background threads.
enum { QUIET_NS = 5000000 };

enum { MAX_DEPTH = 32 };

/// The values of TIMING_VARIABLE. The watcher's parent changes WANTED to WATCHED in place, so that its
/// descendants start no second watcher.
enum { OFF = '0', WANTED = '1', WATCHED = '2' };

static long call(long number, long a, long b, long c) { return kernel(number, a, b, c, 0, 0, 0); }

// ---- Looking at the app ----

struct activity {
    int running; // threads
    /// Changes when a thread has run, started or ended.
    uint64_t sum;
};

static long watcher;

/// Reads a file of a thread in /proc. The text is empty if the thread has ended.
static void read_of_thread(long threads, const char *id, const char *name, char *text, size_t size) {
    char path[DIGITS + 16];
    append(append(path, id), name);
    long file = call(SYS_openat, threads, (long)path, O_RDONLY), length = 0;
    for (long more = file >= 0; more > 0; length += more > 0 ? more : 0)
        more = call(SYS_read, file, (long)text + length, size - 1 - length);
    if (file >= 0) call(SYS_close, file, 0, 0);
    text[length] = 0;
}

static const char *after_label(const char *line, const char *label) {
    while (*label && *line == *label) line++, label++;
    return *label ? NULL : line;
}

static void add_status(struct activity *activity, const char *status) {
    for (const char *line = status, *value; *line; line++) {
        // A thread that waits for a disk will go on by itself.
        if ((value = after_label(line, "\nState:\t"))) activity->running += *value == 'R' || *value == 'D';
        if ((value = after_label(line, "_ctxt_switches:\t"))) activity->sum += take_number(&value);
    }
}

/// Adds the threads of a process and its descendants to `activity`. The ID 0 stands for the calling process.
static void add_process(struct activity *activity, uint64_t id, int depth);

static void add_thread(struct activity *activity, long threads, const char *id, int depth) {
    char text[8192];
    read_of_thread(threads, id, "/status", text, sizeof text);
    if (after_label(text, "Name:\t" TIMER_WATCHER "\n")) return;
    add_status(activity, text);
    read_of_thread(threads, id, "/children", text, sizeof text);
    activity->sum += take_number(&id) << 32;
    for (const char *next = text; *next && depth < MAX_DEPTH; next += *next != 0) {
        uint64_t child = take_number(&next);
        if (child && child != (uint64_t)watcher) add_process(activity, child, depth + 1);
    }
}

static void add_process(struct activity *activity, uint64_t id, int depth) {
    enum { RECORD_LENGTH = 16, NAME = 19 }; // offsets in struct linux_dirent64
    char path[DIGITS + 16];
    _Alignas(8) char entries[1024];
    append(id ? append_number(append(path, "/proc/"), id) : append(path, "/proc/self"), "/task");
    long threads = call(SYS_openat, AT_FDCWD, (long)path, O_RDONLY), length;
    if (threads < 0) return;
    while (activity->running <= 0 && (length = call(SYS_getdents64, threads, (long)entries, sizeof entries)) > 0)
        for (char *at = entries; at < entries + length; at += *(uint16_t *)(at + RECORD_LENGTH))
            if (at[NAME] != '.') add_thread(activity, threads, at + NAME, depth);
    call(SYS_close, threads, 0, 0);
}

int is_other_thread_running(void) {
    // Each generation takes 9 KiB of the app's stack.
    enum { GENERATIONS = 3 };
    struct activity activity = {.running = -1};
    add_process(&activity, 0, MAX_DEPTH - GENERATIONS);
    return activity.running > 0;
}

/// Waits until the app is idle, and sends one byte. Returns early if the sidecar closes the connection.
static void answer(long connection, long app) {
    for (struct activity before = {.running = 1};;) {
        struct activity now = {0};
        add_process(&now, app, 0);
        if (!before.running && !now.running && before.sum == now.sum) break;
        before = now;
        struct pollfd closing = {connection, POLLIN, 0};
        struct timespec pause = {0, QUIET_NS};
        if (call(SYS_ppoll, (long)&closing, 1, (long)&pause) > 0) return;
    }
    kernel(SYS_sendto, connection, (long)"I", 1, MSG_NOSIGNAL, 0, 0);
}

// ---- The watcher process ----

static _Noreturn void watch(long listener, long app) {
    // Death by another signal than SIGTERM would count as a failure of the app at a restart point.
    const uint64_t default_action[4] = {0}, blocked = ~(1ULL << (SIGTERM - 1)), orphaned = 1ULL << (SIGUSR1 - 1);
    kernel(SYS_rt_sigaction, SIGTERM, (long)default_action, 0, sizeof blocked, 0, 0);
    kernel(SYS_rt_sigprocmask, SIG_SETMASK, (long)&blocked, 0, sizeof blocked, 0, 0);
    // This signal also comes if only the parent's first thread has ended.
    call(SYS_prctl, PR_SET_PDEATHSIG, SIGUSR1, 0);
    call(SYS_prctl, PR_SET_NAME, (long)"byz-idle", 0);
    listener = close_all_but(listener);
    watcher = call(SYS_getpid, 0, 0, 0);
    long signals = call(SYS_signalfd4, -1, (long)&orphaned, sizeof orphaned);
    while (signals >= 0 && call(SYS_getppid, 0, 0, 0) == app) {
        struct pollfd sources[] = {{listener, POLLIN, 0}, {signals, POLLIN, 0}};
        char signal[128];
        call(SYS_ppoll, (long)sources, 2, 0);
        if (sources[1].revents) call(SYS_read, signals, (long)signal, sizeof signal);
        long connection = sources[0].revents ? call(SYS_accept4, listener, 0, 0) : -1;
        if (connection >= 0) answer(connection, app), call(SYS_close, connection, 0, 0);
    }
    for (;;) call(SYS_exit_group, 0, 0, 0);
}

/// Ends the process with a message. An app that continued without agreed timing would differ from the other
/// replicas.
static void refuse(const char *why) {
    call(SYS_write, 2, (long)why, strlen(why));
    call(SYS_exit_group, 78, 0, 0);
}

int begin_agreed_timing(const char *path, char *value) {
    if (!value || !*value) return 0;
    if (value[1] || *value < OFF || *value > WATCHED)
        refuse("byzantine: " TIMING_VARIABLE " has an unknown value. Set it to 1, or to 0.\n");
    if (*value != WANTED) return *value == WATCHED;
    *value = WATCHED;
    long app = call(SYS_getpid, 0, 0, 0), listener = listen_beside(path, ".idle");
    // A child without an exit signal is invisible to the app's `wait` calls.
    long child = listener < 0 ? listener : call(SYS_clone, 0, 0, 0);
    if (!child) watch(listener, app);
    if (child < 0)
        refuse("byzantine: " TIMING_VARIABLE " needs a process, and a socket beside the file that "
               "BYZANTINE_PAGE names. Check that /proc is mounted, and that this user may write to that "
               "directory.\n");
    call(SYS_close, listener, 0, 0);
    return 1;
}
