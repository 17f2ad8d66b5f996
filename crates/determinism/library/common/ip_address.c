// Extracts the IP address and the port from a socket address.
//
// This also runs on a goroutine's stack; see `launcher/agent/agent_go.c`.
#include "ip_address.h"

#include <string.h>

#include "machine.h"

uint16_t host_of(const void *bytes, uint32_t length, struct host *host) {
    const union address *address = bytes;
    if (!bytes || length < sizeof address->v4 || !has_port(bytes, length, address->v4.sin_port)) return 0;
    if (address->v4.sin_family == AF_INET6) memcpy(host, &address->v6.sin6_addr, sizeof *host);
    else *host = (struct host){{0, 0, __builtin_bswap32(0xffff), address->v4.sin_addr.s_addr}};
    return __builtin_bswap16(address->v4.sin_port);
}
