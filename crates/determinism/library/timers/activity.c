// Reads the states of the app's threads from /proc.
//
// Only the kernel knows that a thread has been woken and has not run yet. This runs before each call, so the
// files of each thread stay open.
#include "activity.h"

#include <fcntl.h>
#include <unistd.h>

#include "../common/nanoseconds.h"
#include "../common/system.h"
#include "../common/watchers.h"
#include "../process/real_clock.h"
#include "thread_names.h"

/// Further threads are read more slowly, and get no excuse. Further processes are not seen.
enum { KNOWN_THREADS = 400, PROCESSES = 1024, KEPT_DIRECTORIES = 8 };

/// The processor time that makes work background work, in the kernel's ticks of 10 ms. Time on a clock would
/// depend on the machine's load.
enum { BACKGROUND_TICKS = 10 };

/// While a thread that does not count is running, so many looks in a row must find the others asleep.
enum { QUIET_LOOKS = 4 };

/// The app may wait for a background thread that holds a lock of the C library, which counts no contenders. That
/// thread has released it after running for this many ns.
enum { LONGEST_LOCK = 500000 };

static struct known {
    long id, stat, children; // the last two are descriptors
    uint64_t look, grant;    // the last look that met it, and the last grant during which it ran
    uint64_t ticks;          // its processor time when it was first found running then
    uint64_t lull, ran;      // of a background thread: the last lull in which it ran, and its ns until then
    uint64_t at_work;        // of a background thread: the last look that found it running
    enum thread_role role;
    enum excuse excuse;
} known[KNOWN_THREADS];

/// The processes of the last look, in the order in which it met them.
static int32_t processes[PROCESSES];
static int known_count, process_count, excused, is_granting, skips_helpers, has_background;
static uint64_t looks, grants;

// ---- Threads ----

static long open_of(long directory, const char *id, const char *name) {
    char path[DIGITS + 16];
    append(append(path, id), name);
    return SYSTEM(openat, directory, path, O_RDONLY);
}

static void close_files(struct known *thread) {
    SYSTEM(close, thread->stat);
    SYSTEM(close, thread->children);
}

static long read_text(long file, char *text, size_t size) {
    long length = SYSTEM(pread64, file, text, size - 1, 0);
    text[length > 0 ? length : 0] = 0;
    return length;
}

/// The fields of `stat` after the name, which may contain any character. The first is the state.
static const char *after_name(const char *stat) {
    const char *end = strrchr(stat, ')');
    return end && end[1] ? end + 2 : "X";
}

static uint64_t ticks_of(const char *fields) {
    enum { USER_TIME = 11 };
    for (int skipped = 0; *fields && skipped < USER_TIME; fields++) skipped += *fields == ' ';
    uint64_t user = take_number(&fields);
    fields += *fields != 0;
    return user + take_number(&fields);
}

static struct known *find(long id) {
    // Each look meets the threads in the same order.
    static int next;
    for (int tried = 0; tried < known_count; tried++, next++)
        if (known[next %= known_count].id == id) return &known[next++];
    return NULL;
}

static void add_process(int32_t id) {
    for (int i = 0; i < process_count; i++)
        if (processes[i] == id) return;
    if (id > 0 && process_count < PROCESSES) processes[process_count++] = id;
}

/// A thread that waits for a disk, or that a signal has stopped, will go on.
static int is_running(const char *fields) { return *fields == 'R' || *fields == 'D' || (*fields | 0x20) == 't'; }

/// `given` is the excuse that a running thread gets at once.
static int is_busy(struct known *thread, const char *fields, enum excuse accepted, enum excuse given) {
    if (thread->grant != grants) thread->grant = grants, thread->ticks = ticks_of(fields);
    if (is_granting && ticks_of(fields) - thread->ticks >= BACKGROUND_TICKS) given = BACKGROUND_WORK;
    if (given > thread->excuse) thread->excuse = given;
    excused |= thread->excuse >= accepted;
    return thread->excuse < accepted;
}

static int is_thread_busy(long directory, const char *name, enum excuse accepted, enum excuse given) {
    static char text[4096];
    const char *digits = name;
    long id = take_number(&digits);
    struct known spare, *thread = find(id);
    if (thread) thread->look = looks;
    if (thread && (thread->role == WATCHER_THREAD || (thread->role == HELPER_THREAD && skips_helpers))) return 0;
    // A read fails if the ID now belongs to another thread.
    if (!thread || read_text(thread->stat, text, sizeof text) <= 0) {
        if (thread) close_files(thread);
        else thread = known_count < KNOWN_THREADS ? &known[known_count++] : &spare;
        *thread = (struct known){id, open_of(directory, name, "/stat"), open_of(directory, name, "/children"),
                                 .look = looks};
        read_text(thread->stat, text, sizeof text);
    }
    const char *own_name = strchr(text, '(');
    thread->role = own_name ? role_of_thread(own_name + 1) : APP_THREAD;
    const char *fields = after_name(text);
    int busy = thread->role <= HELPER_THREAD && is_running(fields) && is_busy(thread, fields, accepted, given);
    if (thread->role == BACKGROUND_THREAD && is_running(fields)) has_background = 1, thread->at_work = looks;
    if (!busy && thread->role == APP_THREAD && read_text(thread->children, text, sizeof text) > 0)
        for (const char *next = text; *next; next += *next != 0) add_process(take_number(&next));
    if (thread == &spare) close_files(thread);
    return busy;
}

static void forget_ended_threads(void) {
    int kept = 0;
    for (int i = 0; i < known_count; i++)
        if (known[i].look == looks) known[kept++] = known[i];
        else close_files(&known[i]);
    known_count = kept;
}

// ---- Processes ----

static long open_in_proc(int32_t process, const char *name) {
    char path[DIGITS + 16];
    append(append_number(append(path, "/proc/"), process), name);
    return SYSTEM(openat, AT_FDCWD, path, O_RDONLY);
}

/// The processor time of a thread in ns, or 0 if the kernel does not count it.
static uint64_t time_of(const struct known *thread) {
    char text[128];
    const char *digits = text;
    long file = open_in_proc(thread->id, "/schedstat");
    read_text(file, text, sizeof text);
    SYSTEM(close, file);
    return take_number(&digits);
}

/// Whether a background thread that the last look has found running may hold a lock of the C library.
static int may_hold_lock(void) {
    // A lull is a time in which no thread of the app runs. One may have run between any two looks.
    static uint64_t lulls, last_sum;
    uint64_t sum = 0;
    int may_hold = 0;
    for (struct known *thread = known; thread < known + known_count; thread++)
        if (thread->role <= HELPER_THREAD && thread->excuse == NO_EXCUSE) sum += time_of(thread);
    if (sum != last_sum) last_sum = sum, lulls++;
    for (struct known *thread = known; thread < known + known_count; thread++) {
        if (thread->at_work != looks) continue;
        uint64_t ran = time_of(thread);
        if (thread->lull != lulls) thread->lull = lulls, thread->ran = ran;
        may_hold |= ran && ran - thread->ran < LONGEST_LOCK;
    }
    return may_hold;
}

/// Returns the directory of a process's threads, which stays open for the first few processes.
static long open_threads(int position) {
    static struct {
        int32_t process;
        long directory;
    } kept[KEPT_DIRECTORIES + 1];
    __auto_type place = &kept[position < KEPT_DIRECTORIES ? position : KEPT_DIRECTORIES];
    // The check fails if the ID now belongs to another process.
    if (place->process == processes[position] && !SYSTEM(faccessat, place->directory, ".", X_OK))
        return SYSTEM(lseek, place->directory, 0, SEEK_SET), place->directory;
    if (place->process) SYSTEM(close, place->directory);
    place->process = processes[position];
    return place->directory = open_in_proc(place->process, "/task");
}

/// Whether the first thread of a process waits for a timer, as an event loop does.
static int is_in_loop(struct agenda *agenda, int32_t process) {
    for (int i = 0; i < agenda->used && i < TIMERS; i++)
        if (agenda->timers[i].state == TIMER_SET && agenda->timers[i].thread == process) return 1;
    return 0;
}

static int is_process_busy(struct agenda *agenda, int position, enum excuse accepted, enum excuse given) {
    enum { RECORD_LENGTH = 16, NAME = 19, LONGEST_RECORD = 40 }; // of struct linux_dirent64
    static _Alignas(8) char entries[4096];
    // Unless a timer is about to fire, V8's workers matter only while they hold up the event loop.
    skips_helpers = is_granting && is_in_loop(agenda, processes[position]);
    long directory = open_threads(position), length = sizeof entries;
    while (length > (long)sizeof entries - LONGEST_RECORD) {
        length = SYSTEM(getdents64, directory, entries, sizeof entries);
        for (char *at = entries; at < entries + length; at += *(uint16_t *)(at + RECORD_LENGTH))
            if (at[NAME] != '.' && is_thread_busy(directory, at + NAME, accepted, given)) return 1;
    }
    return 0;
}

/// Looks at the first process, the members and their descendants, until a thread is busy.
static int is_app_busy(struct agenda *agenda, enum excuse accepted, enum excuse given) {
    static int32_t own;
    if (!own) own = SYSTEM(getpid);
    looks++, process_count = excused = has_background = 0;
    add_process(agenda->first);
    int contenders = 0;
    for (struct member *member = agenda->members; member < agenda->members + MEMBERS; member++)
        if (member->process) add_process(member->process), contenders += member->contenders;
    for (int i = 0; i < process_count; i++)
        if (processes[i] == own) processes[i--] = processes[--process_count];
        else if (is_process_busy(agenda, i, accepted, given)) return 1;
    forget_ended_threads();
    return has_background && (contenders || may_hold_lock());
}

/// Changes whenever a thread of the last look's processes has run and gone to sleep.
static uint64_t processor_mark(void) {
    enum { SCHEDULER_CLOCK = 2 };
    uint64_t mark = 0;
    for (int i = 0; i < process_count; i++) {
        struct timespec used = {0};
        SYSTEM(clock_gettime, (clockid_t)(~(uint32_t)processes[i] << 3 | SCHEDULER_CLOCK), &used);
        mark = mark * 31 + processes[i] + used.tv_sec * NS_PER_S + used.tv_nsec;
    }
    return mark;
}

/// A look takes time, in which one thread can wake another that it has passed. The mark shows that.
int is_idle(struct agenda *agenda, enum excuse accepted) {
    uint64_t mark = processor_mark();
    for (int quiet = 1;; quiet++) {
        if (is_app_busy(agenda, accepted, NO_EXCUSE) || real_ns(CLOCK_MONOTONIC) < agenda->pause_ends) return 0;
        uint64_t before = mark;
        mark = processor_mark();
        if (mark == before && !excused) break;
        if (quiet == QUIET_LOOKS) return 1;
    }
    for (int i = 0; i < known_count; i++) known[i].excuse = NO_EXCUSE;
    return 1;
}

void grant_background_work(int is_on) { is_granting = is_on, grants++; }

void excuse_running(struct agenda *agenda) { is_app_busy(agenda, ENDLESS_WORK, ENDLESS_WORK); }

int has_excused(void) { return excused; }

/// The first thread of a process is a zombie while the others still run.
int is_alive(int32_t process) {
    enum { THREAD_COUNT = 17 };
    char text[1024];
    long file = open_in_proc(process, "/stat");
    read_text(file, text, sizeof text);
    SYSTEM(close, file);
    const char *fields = after_name(text);
    if (*fields != 'Z') return *fields != 'X';
    for (int skipped = 0; *fields && skipped < THREAD_COUNT; fields++) skipped += *fields == ' ';
    return take_number(&fields) > 1;
}

int has_server_ended(struct agenda *agenda) {
    for (struct member *member = agenda->members; member < agenda->members + MEMBERS; member++)
        if (member->role == SERVER && !is_alive(member->process)) return 1;
    return 0;
}

int has_members(struct agenda *agenda) {
    int any = 0;
    for (struct member *member = agenda->members; member < agenda->members + MEMBERS; member++)
        if (member->process && is_alive(member->process)) any = 1;
        else if (member->process) member->process = member->role = member->is_stopping = member->contenders = 0;
    return any;
}
