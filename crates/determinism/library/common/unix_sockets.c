// Tells Unix sockets apart.
//
// This also runs on a goroutine's stack; see `launcher/agent/agent_go.c`.
#include "unix_sockets.h"

#include <fcntl.h>
#include <sys/stat.h>

#include "system.h"

/// The beginnings of paths, after an optional `/var`. Some of systemd's name services use the system bus.
static const char SYSTEM_SOCKETS[][28] = {
    "/dev/log",    "/run/syslog",     "/run/systemd/journal/", "/run/systemd/resolve/", "/run/systemd/userdb/",
    "/run/nscd/",  "/lib/sss/pipes/", "/run/avahi-daemon/",    "/run/samba/winbindd/",  "/run/dbus/system_bus_socket",
    "/run/nslcd/",
};

/// Returns the rest of `text` after `prefix`, or all of it if it begins otherwise.
static const char *without(const char *text, const char *prefix) {
    const char *rest = text;
    for (; *prefix; prefix++)
        if (*rest++ != *prefix) return text;
    return rest;
}

uint64_t identify_name(const struct sockaddr_un *address, uint32_t length) {
    const uint8_t *name = (const uint8_t *)address + PATH_AT;
    uint64_t hash = AF_UNIX;
    for (uint32_t at = 0; at < length - PATH_AT && (name[at] || !name[0]); at++) hash = mix(hash, name[at]);
    return hash;
}

__attribute__((noinline)) static uint64_t identify_file(int directory, const char *path) {
    struct stat about;
    if (SYSTEM(newfstatat, directory, path, &about, AT_EMPTY_PATH)) return 0;
    return S_ISSOCK(about.st_mode) ? mix(mix(AF_UNIX, about.st_dev), about.st_ino) : 0;
}

uint64_t identify_unix(const struct sockaddr_un *address, uint32_t length) {
    return address->sun_path[0] ? identify_file(AT_FDCWD, address->sun_path) : identify_name(address, length);
}

int is_system_socket(const char *path) {
    path = without(path, "/var");
    for (unsigned i = 0; i < sizeof SYSTEM_SOCKETS / sizeof *SYSTEM_SOCKETS; i++)
        if (without(path, SYSTEM_SOCKETS[i]) != path) return 1;
    return 0;
}

int is_socket_in(const char *directory, const char *path, uint64_t socket) {
    enum { OPENAT2 = 437, NO_MOUNTS = 1, NO_LINKS = 4, BENEATH = 8 };
    static const uint64_t how[3] = {O_PATH | O_CLOEXEC, 0, NO_MOUNTS | NO_LINKS | BENEATH};
    const char *rest = without(path, directory);
    long top = SYSTEM(openat, AT_FDCWD, directory, O_PATH | O_CLOEXEC);
    if (top < 0) return 0;
    long file = kernel(OPENAT2, top, (long)(rest != path && *rest == '/' ? rest + 1 : path), (long)how, sizeof how, 0, 0);
    SYSTEM(close, top);
    if (file < 0) return 0;
    int is_same = identify_file(file, "") == socket;
    SYSTEM(close, file);
    return is_same;
}
