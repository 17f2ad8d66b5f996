// Moves the addresses with the app's port to the loopback interface.
//
// This also runs on a goroutine's stack; see `launcher/agent/agent_go.c`.
#include "loopback.h"

#include "ip_address.h"
#include "outbound.h"
#include "system.h"

/// The socket of this process that last got 127.0.0.1, and whether it had asked for one interface.
static int holder = -1, is_holder_specific;

/// How many of the addresses from 127.0.0.2 on have been given out.
static _Atomic uint8_t spares;

static int is_v6(const void *address) { return ((const struct sockaddr *)address)->sa_family == AF_INET6; }

APART static int is_v6_only(int file) {
    int value = 0;
    uint32_t size = sizeof value;
    return !kernel(SYS_getsockopt, file, IPPROTO_IPV6, IPV6_V6ONLY, (long)&value, (long)&size, 0) && value;
}

APART static void set_option(int file, int level, int name, int value) {
    kernel(SYS_setsockopt, file, level, name, (long)&value, sizeof value, 0);
}

/// The app may have closed it, as after a test whether the port is free.
APART static int is_held(void) {
    union address address;
    uint32_t length = sizeof address;
    return !kernel(SYS_getsockname, holder, (long)&address, (long)&length, 0, 0, 0) &&
           has_port(&address, length, loopback_port());
}

/// Gives a copy of `address` the IPv4 address `host`, which an IPv6 socket takes in its mapped form.
static const void *move(const void *address, uint32_t host, union address *moved) {
    with_port(moved, address, loopback_port());
    if (!is_v6(moved)) return moved->v4.sin_addr.s_addr = __builtin_bswap32(host), moved;
    uint32_t *words = moved->v6.sin6_addr.s6_addr32;
    words[0] = words[1] = moved->v6.sin6_scope_id = 0;
    words[2] = __builtin_bswap32(0xffff);
    words[3] = __builtin_bswap32(host);
    return moved;
}

/// For a socket that cannot use IPv4.
static const void *move_to_v6_loopback(const void *address, union address *moved) {
    move(address, 1, moved);
    moved->v6.sin6_addr.s6_addr32[2] = 0;
    return moved;
}

APART const void *confine_listener(int file, const void *address, uint32_t length, union address *moved) {
    struct host host;
    if (!has_port(address, length, loopback_port()) || !host_of(address, length, &host)) return address;
    int is_specific = !is_local(address);
    uint32_t last = __builtin_bswap32(host.words[3]), target = INADDR_LOOPBACK;
    if (!is_specific && last && last != INADDR_LOOPBACK) return address;
    if (is_v6(address) && is_specific) set_option(file, IPPROTO_IPV6, IPV6_V6ONLY, 0);
    if (is_v6(address) && is_v6_only(file)) {
        // `::` can be bound where the loopback interface has no IPv6 address, as in many containers.
        set_option(file, IPPROTO_IP, IP_FREEBIND, 1);
        return move_to_v6_loopback(address, moved);
    }
    if (!is_stream(file)) return move(address, target, moved);
    // An app that lists several addresses needs another one for each.
    if ((is_specific || is_holder_specific) && is_held()) target += 1 + spares++;
    else holder = file, is_holder_specific = is_specific;
    return move(address, target, moved);
}

APART const void *follow_listener(int file, const void *address, uint32_t length, union address *moved) {
    if (!has_port(address, length, loopback_port())) return address;
    if (!is_local(address) && !is_of_machine(address)) return address;
    if (is_v6(address) && is_v6_only(file)) return move_to_v6_loopback(address, moved);
    return move(address, INADDR_LOOPBACK, moved);
}
