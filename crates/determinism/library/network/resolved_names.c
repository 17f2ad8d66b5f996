// Replaces `getaddrinfo` and remembers its results, so that a connection is reported with the name of its host.
#include "resolved_names.h"

#include <netdb.h>

#include "../common/ip_address.h"
#include "../common/outbound.h"
#include "../process/symbols.h"

enum { NAMES = 64 };

/// The last byte of a name stays 0, so a race between threads can only garble a report.
static struct {
    struct host host;
    char name[NAME_BYTES];
} names[NAMES];
static _Atomic uint32_t resolved;

static void remember(const struct addrinfo *found, const char *name) {
    struct host host = {{0}};
    if (!host_of(found->ai_addr, found->ai_addrlen, &host) && !host.words[3]) return;
    __auto_type slot = &names[resolved++ % NAMES];
    slot->host = host;
    for (int i = 0; i < NAME_BYTES - 1 && (slot->name[i] = name[i]); i++) continue;
}

WRAP(int, getaddrinfo, const char *name, const char *service, const struct addrinfo *hints,
     struct addrinfo **found) {
    int result = ORIGINAL(getaddrinfo)(name, service, hints, found);
    if (result || !name) return result;
    for (const struct addrinfo *one = *found; one; one = one->ai_next) remember(one, name);
    return 0;
}

const char *name_of(const void *address, uint32_t length) {
    struct host host;
    if (!host_of(address, length, &host)) return "";
    for (uint32_t age = 1, newest = resolved; age <= NAMES; age++) {
        __auto_type slot = &names[(newest - age) % NAMES];
        if (is_same_host(&slot->host, &host)) return slot->name;
    }
    return "";
}
