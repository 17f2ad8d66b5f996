// Records which process is the app, because other processes in its container have the same environment.
//
// The app is identified by its root: the topmost ancestor whose environment names the page. The root's process
// ID and start time survive `exec` and closed descriptors, and no child keeps them alive.
#include "owner.h"

#include <fcntl.h>
#include <limits.h>
#include <signal.h>
#include <stdint.h>
#include <string.h>
#include <sys/file.h>

#include "system.h"

enum { MAX_ANCESTORS = 256 };

/// The content of the file `PAGE.owner`.
struct identity {
    uint64_t id, started;
};

struct process {
    struct identity identity;
    uint64_t parent;
    int is_ending;
};

/// Opens /proc/ID/NAME; id 0 is this process.
static long open_proc(uint64_t id, const char *name) {
    char path[48] = "/proc/self", digits[20];
    size_t length = id ? strlen("/proc/") : strlen(path), count = 0;
    for (; id; id /= 10) digits[count++] = '0' + id % 10;
    while (count) path[length++] = digits[--count];
    path[length++] = '/';
    memcpy(path + length, name, strlen(name) + 1);
    return kernel(SYS_openat, AT_FDCWD, (long)path, O_RDONLY | O_CLOEXEC, 0, 0, 0);
}

static uint64_t number_at(const char *text) {
    uint64_t number = 0;
    for (; *text >= '0' && *text <= '9'; text++) number = number * 10 + (*text - '0');
    return number;
}

/// Reads /proc/ID/stat, with the field numbers of proc(5). Returns 0 if there is no such process.
static int inspect(uint64_t id, struct process *out) {
    enum { PARENT = 4, FLAGS = 9, STARTED = 22, PENDING = 31, EXITING = 4 };
    char text[1024];
    long file = open_proc(id, "stat");
    if (file < 0) return 0;
    long length = kernel(SYS_read, file, (long)text, sizeof text - 1, 0, 0, 0);
    kernel(SYS_close, file, 0, 0, 0, 0, 0);
    text[length > 0 ? length : 0] = 0;
    // The second field is the program's name in parentheses, and may contain anything.
    const char *at = strrchr(text, ')');
    if (!at || !at[1]) return 0;
    *out = (struct process){.identity.id = number_at(text), .is_ending = at[2] == 'Z'};
    for (int field = 3; (at = strchr(at, ' ')); field++) {
        uint64_t value = number_at(++at);
        if (field == PARENT) out->parent = value;
        if (field == STARTED) out->identity.started = value;
        if (field == FLAGS && value & EXITING) out->is_ending = 1;
        if (field == PENDING && value & 1 << (SIGKILL - 1)) out->is_ending = 1;
    }
    return 1;
}

/// Whether a process was started with BYZANTINE_PAGE set to `path`.
static int names_page(uint64_t id, const char *path) {
    static const char name[] = "BYZANTINE_PAGE=";
    enum { NAME = sizeof name - 1, DIFFERS = -1 };
    long file = open_proc(id, "environ"), matched = 0, length;
    if (file < 0) return 0;
    char text[1024];
    int found = 0;
    while (!found && (length = kernel(SYS_read, file, (long)text, sizeof text, 0, 0, 0)) > 0) {
        for (long i = 0; i < length && !found; i++) {
            int same = matched != DIFFERS &&
                       text[i] == (matched < NAME ? name[matched] : path[matched - NAME]);
            found = same && !text[i];
            matched = !text[i] ? 0 : same ? matched + 1 : DIFFERS;
        }
    }
    kernel(SYS_close, file, 0, 0, 0, 0, 0);
    return found;
}

/// Returns the topmost ancestor whose environment names the page. An ancestor that has left BYZANTINE_START=1
/// unchanged is linked statically, such as an init or a shell.
static struct identity root_of(struct process process, const char *path) {
    for (int i = 0; i < MAX_ANCESTORS && process.parent && names_page(process.parent, path); i++)
        if (!inspect(process.parent, &process)) break;
    return process.identity;
}

/// The parent of a process that the container runtime adds is outside the container, and shows as 0.
static int descends_from_init(struct process process) {
    for (int i = 0; i < MAX_ANCESTORS && process.parent; i++)
        if (!inspect(process.parent, &process)) return 1;
    return process.parent || process.identity.id == 1;
}

static int is_running(struct identity identity) {
    struct process process;
    return identity.id && inspect(identity.id, &process) && !process.is_ending &&
           process.identity.started == identity.started;
}

/// Opens `PAGE.owner`. The record is not part of the page, because an earlier release accepts a page only at
/// the length that it knows.
static long open_record(const char *path) {
    static const char suffix[] = ".owner";
    char name[PATH_MAX + sizeof suffix];
    size_t length = strlen(path);
    if (length >= PATH_MAX) return -1;
    memcpy(name, path, length);
    memcpy(name + length, suffix, sizeof suffix);
    return kernel(SYS_openat, AT_FDCWD, (long)name, O_RDWR | O_CREAT | O_CLOEXEC, 0666, 0, 0);
}

int starts_app(const char *path) {
    struct process self;
    if (!inspect(0, &self)) return 1;
    // Where process 1 is the app's entrypoint, ancestry decides, even if a hook is quicker than the app.
    int is_init_app = names_page(1, path);
    if (is_init_app && !descends_from_init(self)) return 0;
    long file = open_record(path);
    if (file < 0) return 1;
    struct identity root = root_of(self, path), owner = {0};
    kernel(SYS_flock, file, LOCK_EX, 0, 0, 0, 0);
    kernel(SYS_pread64, file, (long)&owner, sizeof owner, 0, 0, 0);
    int starts = is_init_app || owner.id == root.id || !is_running(owner);
    if (starts) kernel(SYS_pwrite64, file, (long)&root, sizeof root, 0, 0, 0);
    kernel(SYS_close, file, 0, 0, 0, 0, 0);
    return starts;
}

uint64_t start_ticks(void) {
    struct process self;
    return inspect(0, &self) ? self.identity.started : 0;
}
