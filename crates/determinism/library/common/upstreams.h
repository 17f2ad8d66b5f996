// Defines the ports at which the sidecar accepts the app's outcalls, and whether the app is waiting for an
// outcall.
//
// The sidecar writes both to the file `PAGE.upstreams`. `src/upstreams.rs` has the same offsets. Replicas that
// share a machine all have one URL for an upstream, whose port stands for a different real port in each.
#pragma once
#include <stddef.h>
#include <stdint.h>

#include "machine.h"

enum { UPSTREAMS = 16 };

struct upstreams {
    _Atomic uint64_t waits;        // grows when a wait begins or ends, and is odd during one
    struct ports ports[UPSTREAMS]; // on loopback; the unused ones are 0
};

_Static_assert(offsetof(struct upstreams, ports) == 8 && sizeof(struct upstreams) == 72, "src/upstreams.rs differs");

/// The mapped file, or NULL if there is none. The inline functions below then find no upstream and no wait.
extern __attribute__((visibility("hidden"))) const struct upstreams *upstreams;

/// Returns the address of the upstream at this position, in host byte order. `Upstream::hosts` in Rust has the
/// same ones.
static inline uint32_t upstream_host(int index) { return INADDR_LOOPBACK + index / 8 * 256 + index % 8; }

/// Writes that address over the text "127.0.0.1".
static inline void spell_upstream_host(char *text, int index) {
    text[6] = '0' + index / 8;
    text[8] = '1' + index % 8;
}

/// Gives each upstream its own address, also in the URLs in `variables`. Clients keep cookies by host, whatever
/// the port.
void separate_upstreams(char **variables);

/// Returns the ports of the upstream whose seen or real port is in the socket address. Both are 0 if there is
/// none.
struct ports find_upstream(const void *address, uint32_t length);

static inline struct ports upstream_at(const void *address, uint32_t length) {
    return upstreams ? find_upstream(address, length) : (struct ports){0};
}

/// `show_port` for the app's own port and those of its upstreams.
static inline void show_name(struct ports own, void *address, uint32_t length, int is_peer) {
    struct ports upstream = is_peer ? upstream_at(address, length) : (struct ports){0};
    show_port(has_port(address, length, upstream.real) ? upstream : own, address, length, is_peer);
}

/// Returns a mark of the current time, for a later call of `has_awaited_outcall`.
static inline uint64_t outcall_mark(void) { return upstreams ? upstreams->waits : 0; }

/// Returns true if the app has waited for an outcall at any time since `*mark`, and updates the mark. Such a
/// wait has another length on each replica and in each replay, so no clock may count it.
static inline int has_awaited_outcall(uint64_t *mark) {
    uint64_t before = *mark;
    *mark = outcall_mark();
    return *mark != before || before & 1;
}
