// Translates the port and the host name that the app sees, from behavior V3 on.
//
// Replicas that share a machine all bind one port number, which stands for a different real port in each.
// BYZANTINE_PORT has both, as `SEEN:REAL`. The readers in a pod share its network with the main process, so
// with BYZANTINE_READER the port is translated in earlier behavior versions too.
#pragma once
#include <netinet/in.h>
#include <stdint.h>

/// Every machine resolves this name, and some runtimes fail if their own does not resolve.
#define AGREED_HOST "localhost"

/// The port that the app sees and the real one, in network byte order. Both are 0 if the app uses its real
/// port.
struct ports {
    uint16_t seen, real;
};

union address {
    struct sockaddr_in v4;
    struct sockaddr_in6 v6;
};

/// Parses the value of BYZANTINE_PORT. Both ports are 0 if `text` is NULL or malformed.
static inline struct ports parse_ports(const char *text) {
    uint32_t numbers[2] = {0, 0};
    for (int i = 0; text && i < 2; i++) {
        for (; *text >= '0' && *text <= '9' && numbers[i] <= UINT16_MAX; text++)
            numbers[i] = numbers[i] * 10 + (*text - '0');
        if (*text++ != (i ? 0 : ':') || !numbers[i] || numbers[i] > UINT16_MAX) return (struct ports){0};
    }
    return (struct ports){__builtin_bswap16(numbers[0]), __builtin_bswap16(numbers[1])};
}

/// Returns true if `bytes` is an IPv4 or IPv6 socket address with `port`. Both families store the port at the
/// same offset.
static inline int has_port(const void *bytes, uint32_t length, uint16_t port) {
    const struct sockaddr_in *address = bytes;
    if (!port || !bytes || length < sizeof *address) return 0;
    int is_v6 = address->sin_family == AF_INET6 && length >= sizeof(struct sockaddr_in6);
    return (is_v6 || address->sin_family == AF_INET) && address->sin_port == port;
}

/// Returns true for a loopback address, and for the wildcard address, which also reaches loopback. `bytes` must
/// be an IPv4 or IPv6 socket address.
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

/// Copies an IPv4 or IPv6 socket address, and sets the port of the copy. Returns the length of the copy.
static inline uint32_t with_port(union address *copy, const void *bytes, uint16_t port) {
    const union address *address = bytes;
    int is_v6 = address->v4.sin_family == AF_INET6;
    if (is_v6) copy->v6 = address->v6;
    else copy->v4 = address->v4;
    copy->v4.sin_port = port;
    return is_v6 ? sizeof copy->v6 : sizeof copy->v4;
}

/// Replaces the real port with the one that the app sees, in the result of `getsockname` or `getpeername`.
/// `length` is the number of bytes that the call stored.
static inline void show_port(struct ports ports, void *bytes, uint32_t length, int is_peer) {
    if (has_port(bytes, length, ports.real) && (!is_peer || is_local(bytes)))
        ((struct sockaddr_in *)bytes)->sin_port = ports.seen;
}

/// Sets HOSTNAME in `variables` to AGREED_HOST if its value is the kernel's host name, `real`. Any other value
/// was chosen by the user, and stays.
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
