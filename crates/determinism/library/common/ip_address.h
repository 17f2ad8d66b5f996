// Extracts and compares the IP addresses in socket addresses.
#pragma once
#include <stdint.h>

/// An IPv6 address, or an IPv4 address mapped to one.
struct host {
    uint32_t words[4];
};

/// Stores the host of a socket address, and returns its port; 0 unless it is IPv4 or IPv6.
uint16_t host_of(const void *address, uint32_t length, struct host *host);

static inline int is_same_host(const struct host *one, const struct host *other) {
    return one->words[0] == other->words[0] && one->words[1] == other->words[1] &&
           one->words[2] == other->words[2] && one->words[3] == other->words[3];
}
