// Reports the locks that a reader holds on the files which it sees read-only. The sidecar judges them.
#include <fcntl.h>
#include <poll.h>
#include <sys/socket.h>
#include <sys/statfs.h>
#include <sys/statvfs.h>

#include "launcher.h"

enum { INFO_BYTES = 4096, SEND_MS = 10000 };

/// Sends a text with its final zero. Returns whether that has succeeded.
static int send_text(long connection, const char *text) {
    for (size_t left = strlen(text) + 1; left;) {
        long sent = SYSTEM(sendto, connection, text, left, MSG_NOSIGNAL);
        struct pollfd room = {connection, POLLOUT, 0};
        struct timespec limit = {SEND_MS / 1000, 0};
        if (sent == -EAGAIN && SYSTEM(ppoll, &room, 1, &limit) > 0) continue;
        if (sent <= 0) return 0;
        text += sent, left -= sent;
    }
    return 1;
}

static int has_lock(const char *info) {
    for (const char *line = info; (line = strchr(line, '\n'));)
        if (after(++line, "lock:")) return 1;
    return 0;
}

/// A descriptor that has been closed meanwhile has no lock.
static int report_descriptor(long connection, const char *process, const char *number) {
    static char path[PATH_MAX], info[INFO_BYTES];
    char link[64], source[64];
    struct statfs about;
    JOIN(link, "/proc/", process, "/fd/", number);
    JOIN(source, "/proc/", process, "/fdinfo/", number);
    long error = SYSTEM(statfs, link, &about);
    if (error || !(about.f_flags & ST_RDONLY)) return error != -EACCES;
    long file = SYSTEM(openat, AT_FDCWD, source, O_RDONLY | O_CLOEXEC);
    if (file < 0) return file == -ENOENT;
    long length = SYSTEM(read, file, info, sizeof info - 1);
    SYSTEM(close, file);
    info[length > 0 ? length : 0] = 0;
    if (!has_lock(info) || (length = SYSTEM(readlinkat, AT_FDCWD, link, path, sizeof path - 1)) <= 0) return 1;
    path[length] = 0;
    return send_text(connection, path) && send_text(connection, info);
}

static int report_process(long id, long connection) {
    char digits[DIGITS], path[48];
    const char *process = decimal(digits, id);
    JOIN(path, "/proc/", process, "/fd");
    struct listing all = {.directory = SYSTEM(openat, AT_FDCWD, path, O_RDONLY | O_CLOEXEC)};
    int is_whole = all.directory >= 0;
    for (const char *number; is_whole && (number = next_entry(&all));)
        is_whole = report_descriptor(connection, process, number);
    SYSTEM(close, all.directory);
    return is_whole || has_ended(id);
}

int report_locks(long connection) {
    return for_all_descendants(report_process, connection) && send_text(connection, "");
}
