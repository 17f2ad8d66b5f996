// Finds the app's processes. The supervisor is a subreaper, so even a daemon remains its descendant,
// whereas a process from `kubectl exec` or another container of the pod never is one.
#include <fcntl.h>

#include "launcher.h"

enum { MAX_ANCESTORS = 1024 };

/// The parent's id, or 0 if there is none.
static long parent_of(long id) {
    char digits[DIGITS], path[48], text[256];
    JOIN(path, "/proc/", decimal(digits, id), "/stat");
    long file = SYSTEM(openat, AT_FDCWD, path, O_RDONLY | O_CLOEXEC);
    if (file < 0) return 0;
    long length = SYSTEM(read, file, text, sizeof text - 1);
    SYSTEM(close, file);
    text[length > 0 ? length : 0] = 0;
    // "ID (NAME) STATE PARENT ...", where the name may contain anything.
    const char *end = strrchr(text, ')');
    return end && strlen(end) > 4 ? parse_decimal(end + 4) : 0;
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

void signal_descendants(int signal) {
    long self = SYSTEM(getpid);
    struct listing all = {.directory = SYSTEM(openat, AT_FDCWD, "/proc", O_RDONLY | O_CLOEXEC)};
    for (const char *name; (name = next_entry(&all));) {
        long id = parse_decimal(name);
        if (descends_from(id, self)) SYSTEM(kill, id, signal);
    }
    SYSTEM(close, all.directory);
}
