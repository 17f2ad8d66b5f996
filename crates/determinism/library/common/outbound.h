// Defines the table that counts the app's connections to other services, and says when to block them.
//
// The table is the separate file `PAGE.outbound`, so that it works in every behavior version. The sidecar
// writes the first part, and the app the second. `src/outbound.rs` has the same offsets.
#pragma once
#include <stdint.h>

#include "ip_address.h"
#include "page.h"

/// Keeps a function's variables out of its callers' frames, for the small stack of a goroutine.
#define APART __attribute__((noinline))

enum { DNS_PORT = 53, DATABASE_PORTS = 32, OWN_PORTS = 256, OWN_UNIX = 128, DESTINATIONS = 64, NAME_BYTES = 216 };

/// The bits of `policy`.
enum { BLOCKS_REPLAYS = 1, OWNS_LOOPBACK = 2, HAS_DATABASE = 4, UNCOUNTED = 8, REFUSES_DIRECT = 16 };

struct destination {
    _Atomic uint32_t state; // 0: free; 1: being written; 2: complete
    uint16_t port;          // 0 for a Unix socket, whose identity begins `host` and whose path is `name`
    uint16_t is_database; // whether a variable of the app shows that
    struct host host;
    _Atomic uint64_t allowed, blocked;
    char name[NAME_BYTES]; // the host name that the app resolved; empty if unknown
};

struct outbound {
    uint32_t policy;
    uint16_t loopback_port;    // in network byte order; see loopback.h
    _Atomic uint64_t new_from; // the number of the first request that is not a replay; 0: all are replays
    uint16_t database_ports[DATABASE_PORTS];

    _Atomic uint64_t own_count;
    _Atomic uint16_t own_ports[OWN_PORTS]; // on loopback; the second half is replaced in turn
    _Atomic uint64_t unlisted;             // connections whose destination found no free slot
    struct destination destinations[DESTINATIONS];

    // Servers listen as the app starts, so their sockets have the second list, where no later one replaces them.
    _Atomic uint64_t own_unix[2][OWN_UNIX], unix_counts[2];
    _Atomic uint64_t is_reached; // see `note_reached`
};

_Static_assert(offsetof(struct outbound, unlisted) == 600 && sizeof(struct outbound) == 19064,
               "src/outbound.rs differs");

/// Maps `PAGE.outbound` and `PAGE.upstreams` for the page at `path`. Without the table, no connection is
/// counted or blocked. `variables` is where this process keeps its environment.
void watch_outbound(struct page *page, const char *path, char ***variables);

/// The real port that the app may bind only on loopback, in network byte order, or 0.
uint16_t loopback_port(void);

/// Records that a server of the app has the library or the launcher. Until then the replica is not ready. Call it
/// when a process binds a stream socket or accepts a connection, and when the launcher starts a static program
/// whose calls it cannot see.
void note_reached(void);

/// Call after `bind`. Records a Unix socket as the app's own.
void note_binding(int file);

/// Call after `listen`. Records the socket's port as the app's own, so that connections to it are not counted.
void note_listener(int file);

/// Call before `connect`. Counts the connection, and returns 0 or the negative error that it must fail with.
long admit_connection(int file, const void *address, uint32_t length, const char *name);

/// The same for a Unix socket. Call it after the check of reader.h, which must see each of a reader's attempts.
long admit_unix_connection(int file, const void *address, uint32_t length);

/// Call after the app has read a request. If that request is a replay and replays are blocked, shuts down the
/// open connections to other services, which the replay could otherwise use through a pool.
void cut_connections(void);

/// Returns true for a stream socket, such as a TCP socket.
int is_stream(int file);

/// Whether an IPv4 or IPv6 address belongs to one of this machine's network interfaces.
int is_of_machine(const void *address);
