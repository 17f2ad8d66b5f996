// Gives the upstreams their addresses, and finds the one that a socket address belongs to.
//
// This also runs on a goroutine's stack; see `launcher/agent/agent_go.c`.
#include "upstreams.h"

#include "ip_address.h"

const struct upstreams *upstreams;

static int are_separate;

/// Returns the port of a URL on 127.0.0.1 whose `//` is at `text`, or 0.
static uint32_t port_of_url(const char *text) {
    for (const char *start = "//127.0.0.1:"; *start; start++)
        if (*text++ != *start) return 0;
    uint32_t port = 0;
    for (; *text >= '0' && *text <= '9' && port <= UINT16_MAX; text++) port = port * 10 + (*text - '0');
    return port;
}

void separate_upstreams(char **variables) {
    are_separate = 1;
    for (; variables && *variables; variables++) {
        for (char *at = *variables; *at; at++) {
            uint32_t port = port_of_url(at);
            for (int i = 1; port && i < UPSTREAMS; i++)
                if (port == __builtin_bswap16(upstreams->ports[i].seen)) spell_upstream_host(at + 2, i);
        }
    }
}

struct ports find_upstream(const void *address, uint32_t length) {
    struct host host;
    uint16_t port = __builtin_bswap16(host_of(address, length, &host));
    struct ports found = {0};
    if (!port || host.words[0] || host.words[1] || host.words[2] != __builtin_bswap32(0xffff)) return found;
    uint32_t v4 = __builtin_bswap32(host.words[3]);
    for (int i = 0; i < UPSTREAMS; i++) {
        if (v4 != INADDR_LOOPBACK && !(are_separate && v4 == upstream_host(i))) continue;
        if (upstreams->ports[i].seen == port) return upstreams->ports[i];
        if (upstreams->ports[i].real == port) found = upstreams->ports[i];
    }
    return found;
}
