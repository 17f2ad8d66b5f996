// Prepares the descriptors of a process that watches an app.
#include "watchers.h"

#include <fcntl.h>
#include <limits.h>
#include <sys/socket.h>
#include <sys/un.h>

#include "system.h"

/// The page's path may be too long for a socket address, so the socket is named through its directory.
long listen_beside(const char *page, const char *suffix) {
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    char parent[PATH_MAX] = ".";
    const char *slash = strrchr(page, '/'), *name = slash ? slash + 1 : page;
    if (strlen(page) >= PATH_MAX || strlen(name) > sizeof address.sun_path / 2) return -ENAMETOOLONG;
    if (slash) memcpy(parent, page, name - page);
    long directory = SYSTEM(openat, AT_FDCWD, parent, O_PATH);
    if (directory < 0) return directory;
    char *path = address.sun_path;
    append(append(append(append_number(append(path, "/proc/self/fd/"), directory), "/"), name), suffix);
    SYSTEM(unlinkat, AT_FDCWD, path);
    long listener = SYSTEM(socket, AF_UNIX, SOCK_STREAM);
    long error = listener < 0 ? listener : SYSTEM(bind, listener, &address, sizeof address);
    // The sidecar may run as another user. The directory limits who has access.
    if (!error) error = SYSTEM(fchmodat, AT_FDCWD, path, 0666);
    if (!error) error = SYSTEM(listen, listener, 8);
    SYSTEM(close, directory);
    return error ? error : listener;
}

long close_all_but(long kept) {
    enum { CLOSE_RANGE = 436, USUAL_LIMIT = 1024 };
    if (kept) SYSTEM(dup3, kept, 0);
    if (kernel(CLOSE_RANGE, 1, ~0U, 0, 0, 0, 0) < 0)
        for (int file = 1; file < USUAL_LIMIT; file++) SYSTEM(close, file);
    return 0;
}
