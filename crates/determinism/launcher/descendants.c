// Finds the app's processes. The supervisor is a subreaper, so even a daemon remains its descendant,
// whereas a process from `kubectl exec` or another container of the pod never is one.
#include <fcntl.h>
#include <signal.h>
#include <time.h>

#include "launcher.h"

enum { MAX_ANCESTORS = 1024, MAX_EARLY = 64, STAT_BYTES = 1024, DYING_MS = 1000, PAUSING_MS = 2000 };

/// Fields of /proc/ID/stat, as proc(5) numbers them.
enum { STATE = 3, PARENT = 4, FLAGS = 9, BLOCKED = 32, IGNORED = 33, CAUGHT = 34 };

/// The flag of a process that has begun to exit.
enum { EXITING = 4 };

/// Returns the text from the field STATE on, which is empty if the process is gone.
static const char *read_stat(long id, char text[STAT_BYTES]) {
    char digits[DIGITS], path[48];
    JOIN(path, "/proc/", decimal(digits, id), "/stat");
    long file = SYSTEM(openat, AT_FDCWD, path, O_RDONLY | O_CLOEXEC);
    if (file < 0) return "";
    long length = SYSTEM(read, file, text, STAT_BYTES - 1);
    SYSTEM(close, file);
    text[length > 0 ? length : 0] = 0;
    // "ID (NAME) STATE PARENT ...", where the name may contain anything.
    const char *end = strrchr(text, ')');
    return end && end[1] ? end + 2 : "";
}

static uint64_t field(const char *stat, int number) {
    for (int current = STATE; *stat && current < number; stat++) current += *stat == ' ';
    return parse_decimal(stat);
}

/// The parent's id, or 0 if there is none.
static long parent_of(long id) {
    char text[STAT_BYTES];
    return field(read_stat(id, text), PARENT);
}

/// After SIGTERM: whether the process dies of it, and has not got to that yet.
static int is_dying(long id) {
    char text[STAT_BYTES];
    const char *stat = read_stat(id, text);
    uint64_t handled = field(stat, BLOCKED) | field(stat, IGNORED) | field(stat, CAUGHT);
    return (*stat == 'R' || *stat == 'D') && !(handled >> (SIGTERM - 1) & 1);
}

static void terminate(long id) {
    SYSTEM(kill, id, SIGTERM);
    const struct timespec pause = {0, 1000000};
    for (int i = 0; i < DYING_MS && is_dying(id); i++) SYSTEM(nanosleep, &pause, NULL);
}

static int contains(const long *ids, int count, long id) {
    while (count--)
        if (ids[count] == id) return 1;
    return 0;
}

static int descends_from(long id, long ancestor) {
    for (int i = 0; i < MAX_ANCESTORS && id; i++)
        if ((id = parent_of(id)) == ancestor) return 1;
    return 0;
}

int can_list_processes(void) {
    char link[DIGITS] = {0};
    SYSTEM(readlinkat, AT_FDCWD, "/proc/self", link, sizeof link - 1);
    return (long)parse_decimal(link) == SYSTEM(getpid);
}

/// A shell that outlives its child by a moment collects that child's exit status, and takes it along.
/// So a parent is signalled first, and one that dies of it is gone before its child is signalled.
void terminate_descendants(void) {
    long self = SYSTEM(getpid), early[MAX_EARLY];
    int count = 0;
    struct listing all = {.directory = SYSTEM(openat, AT_FDCWD, "/proc", O_RDONLY | O_CLOEXEC)};
    for (const char *name; (name = next_entry(&all));) {
        long id = parse_decimal(name);
        if (!descends_from(id, self) || contains(early, count, id)) continue;
        // The listing ascends, so it has a parent later if the ids have wrapped around.
        long parent = parent_of(id);
        if (parent > id && parent != self && count < MAX_EARLY && !contains(early, count, parent))
            terminate(early[count++] = parent);
        terminate(id);
    }
    SYSTEM(close, all.directory);
}

int for_all_descendants(int (*visit)(long id, long argument), long argument) {
    long self = SYSTEM(getpid);
    struct listing all = {.directory = SYSTEM(openat, AT_FDCWD, "/proc", O_RDONLY | O_CLOEXEC)};
    int holds = all.directory >= 0;
    for (const char *name; (name = next_entry(&all));) {
        long id = parse_decimal(name);
        if (descends_from(id, self) && !visit(id, argument)) holds = 0;
    }
    SYSTEM(close, all.directory);
    return holds;
}

static int send_signal(long id, long signal) { return !SYSTEM(kill, id, signal); }

void signal_descendants(int signal) { for_all_descendants(send_signal, signal); }

int has_ended(long id) {
    char text[STAT_BYTES];
    const char *stat = read_stat(id, text);
    return !*stat || field(stat, FLAGS) & EXITING;
}

/// A thread that waits for a disk, or for its child of `vfork`, stops before it runs the app's code again.
static int pause_process(long id, long signal) {
    char digits[DIGITS], path[48], text[STAT_BYTES];
    JOIN(path, "/proc/", decimal(digits, id), "/task");
    struct listing all = {.directory = SYSTEM(openat, AT_FDCWD, path, O_RDONLY | O_CLOEXEC)};
    int is_paused = 1;
    send_signal(id, signal);
    for (const char *thread; (thread = next_entry(&all));) {
        char state = *read_stat(parse_decimal(thread), text);
        if (state == 'R' || state == 'S') is_paused = 0;
    }
    SYSTEM(close, all.directory);
    return is_paused;
}

/// Repeats, because a process may fork meanwhile.
int pause_descendants(void) {
    const struct timespec pause = {0, 200000};
    for (int64_t deadline = monotonic_ms() + PAUSING_MS; monotonic_ms() < deadline;) {
        // The second pass finds a child that was forked just before its parent stopped.
        if (for_all_descendants(pause_process, SIGSTOP) && for_all_descendants(pause_process, SIGSTOP)) return 1;
        SYSTEM(nanosleep, &pause, NULL);
    }
    return 0;
}
