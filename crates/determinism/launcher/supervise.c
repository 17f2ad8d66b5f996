// Starts and stops the app as the sidecar directs. docs/internals/launcher.md has the protocol.
//
// The sidecar changes the app's files when the supervisor connects, so a connection is made only
// while no process of the app is alive.
//
// In a pod, the kubelet signals the sidecar only after the app's container has exited. A sidecar that
// needs the app in order to stop listens on a second socket, and is told of SIGTERM there.
//
// One request can kill a reader on every replica. If its supervisor exited too, all pods would be
// unready until the kubelet had restarted those containers.
#include <poll.h>
#include <signal.h>
#include <sys/prctl.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <sys/wait.h>

#include "launcher.h"

enum { RETRY_MS = 50, GRACE_MS = 10000, KILL_AGAIN_MS = 20, COMPLAIN_MS = 30000, FOREVER = -1 };
enum { MAX_GRACE_MS = 100000000 };
enum { WATCHERS_MS = 1000 };
enum { HOLD_MS = 20000 }; // a stopping sidecar leaves, or stops the app, after 18 s
enum { START = 'S', TERMINATE = 'T', NOTHING = -1, CLOSED = -2 };
enum { LOCKS = 'L', PAUSE = 'P', RESUME = 'C' }; // for readers
enum { DONE = 'D', FAILED = 'F', OVERDUE = 'K' };
enum { RUN = 'R', QUIT = 'Q' };                     // for an administrator's command
enum { ENDED = 'E', SIGNALED = 'X' }; // sent unasked

#define BIT(signal) (1ULL << ((signal) - 1))
static const uint64_t ENDING = BIT(SIGTERM) | BIT(SIGINT) | BIT(SIGQUIT);
static const uint64_t OTHERS = BIT(SIGHUP) | BIT(SIGUSR1) | BIT(SIGUSR2) | BIT(SIGCHLD);

struct supervisor {
    long signals;    // a signalfd
    long connection; // negative if there is none
    long app;        // its first process; 0 once that has exited
    int code;        // the exit code of that process
    int was_killed;  // whether SIGKILL ended that process
    int failure;     // the first exit code that was neither 0 nor that of SIGTERM
    int is_ending;   // a signal has asked the container to stop
    int is_saving;   // the app has got SIGTERM at the sidecar's request
    int is_command;  // it runs a command in place of the app
    int is_reader;
    int64_t held_until;        // unless 0, SIGTERM waits for the sidecar's end until then
    struct sockaddr_un notice; // where the sidecar is told of SIGTERM
};

/// Collects the processes that have exited. Returns whether any child is left.
static int reap(struct supervisor *self) {
    int status = 0;
    long id;
    while ((id = SYSTEM(wait4, -1, &status, WNOHANG | __WALL)) > 0) {
        int code = WIFSIGNALED(status) ? 128 + WTERMSIG(status) : WEXITSTATUS(status);
        // Every process counts: a shell dies of SIGTERM at once, and leaves the real app to us.
        if (!self->failure && code != 128 + SIGTERM) self->failure = code;
        if (id != self->app) continue;
        self->app = 0;
        self->was_killed = WIFSIGNALED(status) && WTERMSIG(status) == SIGKILL;
        self->code = code;
    }
    return id == 0;
}

/// Whether all processes have ended in order. The watchers of the library end just after the app.
static int have_all_ended(struct supervisor *self) {
    const struct timespec pause = {0, 1000000};
    for (int waited = 0; reap(self); waited++) {
        if (self->failure || waited == WATCHERS_MS) return 0;
        SYSTEM(nanosleep, &pause, NULL);
    }
    return !self->failure;
}

static void disconnect(struct supervisor *self) {
    if (self->connection >= 0) SYSTEM(close, self->connection);
    self->connection = -1;
}

static long connect_to(const struct sockaddr_un *address) {
    long file = SYSTEM(socket, AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    if (file < 0) return file;
    long result = SYSTEM(connect, file, address, sizeof *address);
    if (result < 0) SYSTEM(close, file);
    return result < 0 ? result : file;
}

/// Tells the sidecar of a first SIGTERM. Returns 0 if it does not listen for that. A reader leaves the
/// telling to the supervisor of the main process.
static int hold_sigterm(struct supervisor *self) {
    if (self->is_ending || self->held_until) return 0;
    if (!self->is_reader) {
        long file = self->connection < 0 ? -1 : connect_to(&self->notice);
        if (file < 0) return 0;
        SYSTEM(close, file);
    }
    self->held_until = monotonic_ms() + HOLD_MS;
    return 1;
}

static void forward(struct supervisor *self, int signal) {
    if (BIT(signal) & ENDING) {
        self->is_ending = 1;
        self->held_until = 0;
    }
    // A second SIGTERM makes some apps give up their save.
    if (signal == SIGTERM && self->is_saving) return;
    if (signal != SIGCHLD && self->app) SYSTEM(kill, self->app, signal);
}

/// Waits for one event and forwards signals. Returns a byte from the sidecar, CLOSED or NOTHING.
static int next_event(struct supervisor *self, int64_t timeout_ms) {
    if (self->held_until && timeout_ms == FOREVER) timeout_ms = RETRY_MS;
    struct pollfd sources[] = {{self->signals, POLLIN, 0}, {self->connection, POLLIN, 0}};
    struct timespec timeout = {timeout_ms / 1000, timeout_ms % 1000 * 1000000};
    SYSTEM(ppoll, sources, 2, timeout_ms == FOREVER ? NULL : &timeout);
    struct signalfd_siginfo signal;
    while (SYSTEM(read, self->signals, &signal, sizeof signal) > 0) {
        if (signal.ssi_signo != SIGTERM || !hold_sigterm(self)) forward(self, signal.ssi_signo);
    }
    if (self->held_until && monotonic_ms() >= self->held_until) forward(self, SIGTERM);
    if (!sources[1].revents) return NOTHING;
    uint8_t byte = 0;
    long length = SYSTEM(read, self->connection, &byte, 1);
    if (length == 1) return byte;
    if (length == -EAGAIN) return NOTHING;
    disconnect(self);
    if (!self->held_until || self->is_reader) return CLOSED;
    // The app may shut down instead of being killed: no connection follows, so its files stay alone.
    forward(self, SIGTERM);
    return NOTHING;
}

/// Returns 1 when the sidecar asks for a start, and 0 if the container is to stop.
static int await_start(struct supervisor *self, const struct sockaddr_un *address) {
    int64_t complain_at = monotonic_ms() + COMPLAIN_MS;
    while (!self->is_ending) {
        self->connection = connect_to(address);
        if (self->connection < 0 && self->held_until) return 0;
        if (self->connection < 0 && monotonic_ms() > complain_at) {
            SAY("still waiting for the sidecar at ", address->sun_path, ": ",
                error_text(self->connection), ". Check the sidecar's log.");
            complain_at = INT64_MAX;
        }
        while (self->connection >= 0 && !self->is_ending) {
            int event = next_event(self, FOREVER);
            reap(self);
            self->is_command = event == RUN && !self->is_reader;
            if (event == START || self->is_command) return !self->is_ending;
            if (event == TERMINATE) disconnect(self);
        }
        if (!self->is_ending) next_event(self, RETRY_MS);
        reap(self);
    }
    return 0;
}

static void start(struct supervisor *self, const char *socket, char **options, char **command, uint64_t blocked,
                  int is_repeat) {
    long parent = SYSTEM(getpid);
    self->app = SYSTEM(clone, SIGCHLD);
    if (self->app < 0) FAIL(EXIT_SETUP, "cannot create a process: ", error_text(self->app));
    if (self->app) return;
    SYSTEM(prctl, PR_SET_PDEATHSIG, SIGKILL);
    if (SYSTEM(getppid) != parent) quit(EXIT_SETUP);
    SYSTEM(close, self->connection);
    block_signals(blocked);
    empty_scratch(options);
    if (self->is_command) launch_command(socket);
    launch(command, is_repeat ? STRICT_AND_QUIET : STRICT);
}

/// Returns the reply that says how the app ended.
static char terminate_all(struct supervisor *self, int64_t grace_ms) {
    self->failure = 0;
    self->is_saving = 1;
    terminate_descendants();
    int64_t deadline = monotonic_ms() + grace_ms;
    while (reap(self)) {
        int64_t left = deadline - monotonic_ms();
        if (left <= 0 || next_event(self, left) == CLOSED) return OVERDUE;
    }
    return self->failure ? FAILED : DONE;
}

/// Repeats, because a process may fork while the others are being killed.
static void kill_all(struct supervisor *self) {
    while (reap(self)) {
        signal_descendants(SIGKILL);
        next_event(self, KILL_AGAIN_MS);
    }
}

static void send_reply(const struct supervisor *self, char reply) {
    char digits[DIGITS], text[1 + DIGITS];
    const char letter[] = {reply, 0};
    int code = reply == QUIT ? self->code : self->failure;
    JOIN(text, letter, reply == FAILED || reply == QUIT ? decimal(digits, code) : "");
    SYSTEM(sendto, self->connection, text, strlen(text), MSG_NOSIGNAL);
}

/// Returns when no process of the app is left: 1 if the sidecar stopped it, and 0 if it exited.
static int watch(struct supervisor *self) {
    int event;
    int64_t grace_ms = 0;
    self->is_saving = 0;
    do {
        event = next_event(self, FOREVER);
        if (event >= '0' && event <= '9' && grace_ms < MAX_GRACE_MS)
            grace_ms = grace_ms * 10 + (event - '0');
        if (event == RESUME) signal_descendants(SIGCONT);
        // A reader of which the sidecar can know nothing must not live during a write.
        if ((event == PAUSE && !pause_descendants()) || (event == LOCKS && !report_locks(self->connection)))
            event = CLOSED;
        self->failure = 0;
        reap(self);
    } while (self->app && event != TERMINATE && event != CLOSED);
    int was_stopped = self->app != 0;
    char reply = 0;
    if (was_stopped && event == TERMINATE) {
        reply = terminate_all(self, grace_ms ? grace_ms : GRACE_MS);
        // A sidecar that names no grace period is of an earlier release, and knows no other reply.
        if (!grace_ms) reply = DONE;
    } else if (!was_stopped && !self->is_reader) {
        reply = have_all_ended(self) ? ENDED : self->is_ending ? SIGNALED : 0;
    }
    // A SIGKILL from elsewhere, such as the OOM killer, may have left the app's files incomplete.
    if (!self->app && self->was_killed) reply = 0;
    if (self->is_command) reply = was_stopped || self->is_ending ? 0 : QUIT;
    kill_all(self);
    if (reply) send_reply(self, reply);
    disconnect(self);
    return was_stopped;
}

int supervise(const char *socket, int is_reader, char **options, char **command) {
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    if (!*socket || !JOIN(address.sun_path, socket))
        FAIL(EXIT_USAGE, "the path of the socket must have 1 to 107 bytes: ", socket);
    if (!can_list_processes())
        FAIL(EXIT_SETUP, "cannot find the app's processes. Mount /proc in the container.");
    // An ignored SIGCHLD is inherited, and would discard the app's exit status.
    const uint64_t default_action[4] = {0}, handled = ENDING | OTHERS;
    SYSTEM(rt_sigaction, SIGCHLD, default_action, NULL, sizeof handled);
    uint64_t blocked = block_signals(handled);
    struct supervisor self = {
        .signals = SYSTEM(signalfd4, -1, &handled, sizeof handled, SFD_CLOEXEC | SFD_NONBLOCK),
        .is_reader = is_reader,
    };
    // Without a family, a truncated path leads nowhere.
    if (JOIN(self.notice.sun_path, socket, ".stop")) self.notice.sun_family = AF_UNIX;
    long error = self.signals < 0 ? self.signals : 0;
    // Process 1 inherits orphans anyway, also under emulators that lack this call.
    if (!error && SYSTEM(getpid) != 1) error = SYSTEM(prctl, PR_SET_CHILD_SUBREAPER, 1);
    if (error) FAIL(EXIT_SETUP, "cannot supervise processes: ", error_text(error));
    for (int is_repeat = 0; await_start(&self, &address); is_repeat = 1) {
        start(&self, socket, options, command, blocked, is_repeat);
        int was_stopped = watch(&self);
        if (self.is_ending || !(was_stopped || is_reader || self.is_command)) return self.code;
        char digits[DIGITS];
        if (!was_stopped && is_reader)
            SAY("the reader exited with code ", decimal(digits, self.code), ". The sidecar replaces it.");
    }
    return 0;
}
