// Behavior V3: the port and the host name that the app sees, for the library and the launcher.
//
// Replicas that share a machine all bind one port number, which stands for a different real port in
// each. BYZANTINE_PORT says which: `SEEN:REAL`. The readers in a pod share its network with the main
// process, so with BYZANTINE_READER the port is translated in earlier behavior versions too.
#pragma once
#include <netinet/in.h>
#include <stdint.h>

/// Every machine resolves this name, and some runtimes fail if their own does not resolve.
#define AGREED_HOST "localhost"

/// In network byte order. Both are 0 where the app uses its real port.
struct ports {
    uint16_t seen, real;
};

union address {
    struct sockaddr_in v4;
    struct sockaddr_in6 v6;
};

/// Takes the value of BYZANTINE_PORT, or NULL.
static inline struct ports parse_ports(const char *text) {
    uint32_t numbers[2] = {0, 0};
    for (int i = 0; text && i < 2; i++) {
        for (; *text >= '0' && *text <= '9' && numbers[i] <= UINT16_MAX; text++)
            numbers[i] = numbers[i] * 10 + (*text - '0');
        if (*text++ != (i ? 0 : ':') || !numbers[i] || numbers[i] > UINT16_MAX) return (struct ports){0};
    }
    return (struct ports){__builtin_bswap16(numbers[0]), __builtin_bswap16(numbers[1])};
}

/// Whether these bytes are an IPv4 or IPv6 address with that port, which both have at one offset.
static inline int has_port(const void *bytes, uint32_t length, uint16_t port) {
    const struct sockaddr_in *address = bytes;
    if (!port || !bytes || length < sizeof *address) return 0;
    int is_v6 = address->sin_family == AF_INET6 && length >= sizeof(struct sockaddr_in6);
    return (is_v6 || address->sin_family == AF_INET) && address->sin_port == port;
}

/// Whether an address that `has_port` is a loopback address, or the wildcard, which reaches them.
static inline int is_local(const void *bytes) {
    const union address *address = bytes;
    uint32_t v4 = address->v4.sin_addr.s_addr;
    if (address->v4.sin_family == AF_INET6) {
        const uint32_t *words = address->v6.sin6_addr.s6_addr32;
        if (words[0] || words[1]) return 0;
        if (!words[2]) return __builtin_bswap32(words[3]) <= 1;
        if (__builtin_bswap32(words[2]) != 0xffff) return 0;
        v4 = words[3];
    }
    return !v4 || __builtin_bswap32(v4) >> 24 == 127;
}

/// Copies an address that `has_port`, with another port. Returns the length of the copy.
static inline uint32_t with_port(union address *copy, const void *bytes, uint16_t port) {
    const union address *address = bytes;
    int is_v6 = address->v4.sin_family == AF_INET6;
    if (is_v6) copy->v6 = address->v6;
    else copy->v4 = address->v4;
    copy->v4.sin_port = port;
    return is_v6 ? sizeof copy->v6 : sizeof copy->v4;
}

/// Changes the result of `getsockname` or `getpeername`, of which `length` bytes were stored.
static inline void show_port(struct ports ports, void *bytes, uint32_t length, int is_peer) {
    if (has_port(bytes, length, ports.real) && (!is_peer || is_local(bytes)))
        ((struct sockaddr_in *)bytes)->sin_port = ports.seen;
}

/// Takes an environment and the kernel's host name. A value that the user chose stays.
static inline void show_host(char **variables, const char *real) {
    static const char name[] = "HOSTNAME=";
    for (; variables && *variables; variables++) {
        const char *at = *variables, *expected = name;
        while (*expected && *at == *expected) at++, expected++;
        if (*expected) continue;
        for (expected = real; *expected && *at == *expected;) at++, expected++;
        if (!*expected && !*at) *variables = "HOSTNAME=" AGREED_HOST;
    }
}
