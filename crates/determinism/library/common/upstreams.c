// Finds the upstream that a socket address belongs to.
//
// This also runs on a goroutine's stack; see `launcher/agent/agent_go.c`.
#include "upstreams.h"

#include "ip_address.h"

const struct upstreams *upstreams;

struct ports find_upstream(const void *address, uint32_t length) {
    const struct host loopback = {{0, 0, __builtin_bswap32(0xffff), __builtin_bswap32(INADDR_LOOPBACK)}};
    struct host host;
    uint16_t port = __builtin_bswap16(host_of(address, length, &host));
    struct ports found = {0};
    if (!port || !is_same_host(&host, &loopback)) return found;
    for (int i = 0; i < UPSTREAMS; i++) {
        if (upstreams->ports[i].seen == port) return upstreams->ports[i];
        if (upstreams->ports[i].real == port) found = upstreams->ports[i];
    }
    return found;
}
