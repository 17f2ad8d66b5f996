// Replaces the socket functions and the host name, so that the app sees the same ports and host name on every
// replica.
//
// Each connection and message must also pass the checks of common/outbound.h and common/reader.h, where they
// apply.
#include <stdlib.h>
#include <string.h>
#include <sys/utsname.h>

#include "../common/loopback.h"
#include "../common/machine.h"
#include "../common/outbound.h"
#include "../common/reader.h"
#include "../common/system.h"
#include "../common/upstreams.h"
#include "../process/shared_page.h"
#include "../process/symbols.h"
#include "../timers/timers.h"
#include "resolved_names.h"

extern char **environ;

/// The app's ports. They are read at the start, since some servers overwrite their environment with a process
/// title.
static struct ports ports;

__attribute__((constructor)) static void find_machine(void) {
    struct utsname machine;
    if (shared_with(AGREED_MACHINE) || getenv("BYZANTINE_READER")) ports = parse_ports(getenv("BYZANTINE_PORT"));
    if (!shared_with(AGREED_MACHINE)) return;
    if (!kernel(SYS_uname, (long)&machine, 0, 0, 0, 0, 0)) show_host(environ, machine.nodename);
}

// ---- The port ----

WRAP(int, bind, int file, const void *address, uint32_t length) {
    union address real;
    if (has_port(address, length, ports.seen)) length = with_port(&real, address, ports.real), address = &real;
    address = confine_listener(file, address, length, &real);
    int result = ORIGINAL(bind)(file, address, length);
    if (!result) note_binding(file), note_own_socket(file);
    return result;
}

WRAP(int, listen, int file, int backlog) {
    int result = ORIGINAL(listen)(file, backlog);
    if (!result) note_listener(file), note_own_socket(file), note_listening(file);
    return result;
}

WRAP(int, connect, int file, const void *address, uint32_t length) {
    union address real;
    int is_app = has_port(address, length, ports.seen) && (is_local(address) || is_of_machine(address));
    uint16_t port = is_app ? ports.real : upstream_at(address, length).real;
    if (port) length = with_port(&real, address, port), address = &real;
    if (port && !is_app && shared_with(AGREED_TIMERS)) shared()->agenda.outcalls++;
    address = follow_listener(file, address, length, &real);
    long refusal = admit_connection(file, address, length, name_of(address, length));
    if (!refusal) refusal = admit_destination(file, address, length);
    if (!refusal) refusal = admit_unix_connection(file, address, length);
    return refusal ? with_errno(refusal) : ORIGINAL(connect)(file, address, length);
}

#define NAMES(name, is_peer)                                                             \
    WRAP(int, name, int file, void *address, uint32_t *length) {                         \
        uint32_t size = length ? *length : 0;                                            \
        int result = ORIGINAL(name)(file, address, length);                              \
        if (!result) show_name(ports, address, *length < size ? *length : size, is_peer); \
        return result;                                                                   \
    }
NAMES(getsockname, 0)
NAMES(getpeername, 1)

// ---- Messages that need no connection ----

WRAP(ssize_t, sendto, int file, const void *data, size_t size, int flags, const void *address, uint32_t length) {
    long refusal = admit_destination(file, address, length);
    return refusal ? with_errno(refusal) : ORIGINAL(sendto)(file, data, size, flags, address, length);
}

WRAP(ssize_t, sendmsg, int file, const struct msghdr *message, int flags) {
    long refusal = admit_message(file, message);
    return refusal ? with_errno(refusal) : ORIGINAL(sendmsg)(file, message, flags);
}

WRAP(int, sendmmsg, int file, struct mmsghdr *messages, unsigned count, int flags) {
    long refusal = 0;
    for (unsigned i = 0; messages && i < count && !refusal; i++) refusal = admit_message(file, &messages[i].msg_hdr);
    return refusal ? with_errno(refusal) : ORIGINAL(sendmmsg)(file, messages, count, flags);
}

// ---- The host name ----

WRAP(int, uname, struct utsname *machine) {
    int result = ORIGINAL(uname)(machine);
    if (!result && shared_with(AGREED_MACHINE)) strncpy(machine->nodename, AGREED_HOST, sizeof machine->nodename);
    return result;
}

WRAP(int, gethostname, char *name, size_t size) {
    if (!shared_with(AGREED_MACHINE)) return ORIGINAL(gethostname)(name, size);
    memcpy(name, AGREED_HOST, size < sizeof AGREED_HOST ? size : sizeof AGREED_HOST);
    return size < sizeof AGREED_HOST ? with_errno(-ENAMETOOLONG) : 0;
}

WRAP(int, __gethostname_chk, char *name, size_t size, size_t room) {
    return size > room ? (__builtin_trap(), -1) : wrap_gethostname(name, size);
}
