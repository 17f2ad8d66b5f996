// Records the sockets that a reader has bound, and refuses its use of other sockets and of the main process's
// pipes.
//
// This also runs on a goroutine's stack; see `launcher/agent/agent_go.c`.
#include "reader.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <sys/statfs.h>
#include <sys/statvfs.h>

#include "machine.h"
#include "outbound.h"
#include "system.h"
#include "unix_sockets.h"

/// What `identify` returns for an address that reaches no socket, and for one that needs no check, such as that
/// of DNS.
enum { NOTHING, HARMLESS };

static struct reader *record;

void watch_reader(const char *path) { record = map_beside(path, ".reader", sizeof *record); }

// ---- Telling sockets apart ----

static uint64_t identify(int file, const void *address, uint32_t length) {
    if (!address || length <= PATH_AT || length > sizeof(struct sockaddr_storage)) return HARMLESS;
    if (is_unix(address, length)) return identify_unix(address, length);
    struct host host;
    uint16_t port = host_of(address, length, &host);
    return port && port != DNS_PORT ? mix(mix(AF_INET, is_stream(file)), port) : HARMLESS;
}

static int is_own(uint64_t socket) {
    for (int i = 0; i < OWN_SOCKETS; i++)
        if (record->own[i] == socket) return 1;
    return 0;
}

/// Servers listen as they start, so the first half of the list is never replaced.
APART void note_own_socket(int file) {
    enum { HALF = OWN_SOCKETS / 2 };
    if (!record) return;
    struct sockaddr_un address;
    uint32_t length = sizeof address;
    if (kernel(SYS_getsockname, file, (long)&address, (long)&length, 0, 0, 0)) return;
    uint64_t socket = identify(file, &address, length);
    if (socket <= HARMLESS || is_own(socket)) return;
    uint64_t count = record->own_count++;
    record->own[count < HALF ? count : HALF + count % HALF] = socket;
}

// ---- Refusing ----

static long refuse(uint16_t family, const uint8_t *rest, uint32_t length) {
    if (!record->foreign_count++) {
        volatile uint8_t *to = record->foreign;
        *(volatile uint16_t *)to = family;
        for (uint32_t i = 0; i < length && PATH_AT + i < FOREIGN_BYTES; i++) to[PATH_AT + i] = rest[i];
        record->foreign_length = PATH_AT + length;
    }
    return record->blocks ? -EPERM : 0;
}

APART long admit_destination(int file, const void *address, uint32_t length) {
    uint64_t socket = record ? identify(file, address, length) : HARMLESS;
    if (socket <= HARMLESS) return 0;
    uint16_t family = ((const struct sockaddr *)address)->sa_family;
    if (family == AF_UNIX || is_local(address) || is_of_machine(address)) {
        if (is_own(socket)) return 0;
    } else if (!is_stream(file)) {
        return 0;
    }
    return refuse(family, (const uint8_t *)address + PATH_AT, length - PATH_AT);
}

long admit_message(int file, const struct msghdr *message) {
    return record && message ? admit_destination(file, message->msg_name, message->msg_namelen) : 0;
}

APART static int is_pipe(int directory, const char *path) {
    struct stat about;
    return !kernel(SYS_newfstatat, directory, (long)path, (long)&about, 0, 0, 0) && S_ISFIFO(about.st_mode);
}

APART static int is_read_only(int directory, const char *path) {
    struct statfs about;
    long file = kernel(SYS_openat, directory, (long)path, O_PATH | O_CLOEXEC, 0, 0, 0);
    if (file < 0) return 0;
    long error = kernel(SYS_fstatfs, file, (long)&about, 0, 0, 0, 0);
    kernel(SYS_close, file, 0, 0, 0, 0, 0);
    return !error && about.f_flags & ST_RDONLY;
}

APART long admit_path(int directory, const char *path) {
    if (!record || !is_pipe(directory, path) || !is_read_only(directory, path)) return 0;
    uint32_t length = 0;
    while (((const volatile char *)path)[length]) length++;
    return refuse(AF_UNIX, (const uint8_t *)path, length);
}
