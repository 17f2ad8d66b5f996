// The app's TCP connections to other services: a table that counts them, and says when they fail.
//
// The table is the file `PAGE.outbound`, so that it serves every behavior version. The sidecar
// writes the first part, the app the second; `src/outbound.rs` knows the same offsets.
#pragma once
#include <stdint.h>

#include "ip_address.h"
#include "page.h"

/// Keeps a function's variables out of its callers' frames, for the small stack of a goroutine.
#define APART __attribute__((noinline))

enum { DNS_PORT = 53, DATABASE_PORTS = 32, OWN_PORTS = 256, DESTINATIONS = 64, NAME_BYTES = 216 };

/// The bits of `policy`.
enum { BLOCKS_REPLAYS = 1, OWNS_LOOPBACK = 2, HAS_DATABASE = 4, UNCOUNTED = 8 };

struct destination {
    _Atomic uint32_t state; // 0: free; 1: being written; 2: complete
    uint32_t port;
    struct host host;
    _Atomic uint64_t allowed, blocked;
    char name[NAME_BYTES]; // by which the app found the host; empty if that is unknown
};

struct outbound {
    uint64_t policy;
    _Atomic uint64_t new_from; // requests from this number on are no replay; 0: all are
    uint16_t database_ports[DATABASE_PORTS];

    _Atomic uint64_t own_count;
    _Atomic uint16_t own_ports[OWN_PORTS]; // on loopback; the oldest is replaced
    _Atomic uint64_t unlisted;             // connections whose destination found no free slot
    struct destination destinations[DESTINATIONS];
};

_Static_assert(offsetof(struct outbound, unlisted) == 600 && sizeof(struct outbound) == 16992,
               "src/outbound.rs differs");

/// Maps the table of the page at `path`, and the file of upstreams.h. Without a table, the functions
/// below do nothing.
void watch_outbound(struct page *page, const char *path);

/// After `listen`: connections to this socket stay within the app.
void note_listener(int file);

/// Before `connect`: counts the connection, and returns 0 or the error that it must fail with.
long admit_connection(int file, const void *address, uint32_t length, const char *name);

/// After the app has read a request: ends the open connections if that request is a replay, which
/// would otherwise reach other services through a pool.
void cut_connections(void);

/// Whether a socket is a stream, as with TCP.
int is_stream(int file);

/// Whether an IPv4 or IPv6 address belongs to one of this machine's network interfaces.
int is_of_machine(const void *address);
