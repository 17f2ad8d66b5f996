// Counts the app's connections to other services, and blocks them always or during a replay.
//
// This also runs on a goroutine's stack; see `launcher/agent/agent_go.c`.
#include "outbound.h"

#include <sys/stat.h>

#include "database_variables.h"
#include "machine.h"
#include "system.h"
#include "unix_sockets.h"
#include "upstreams.h"

enum { FREE, WRITING, COMPLETE };
enum { TRACKED = 1024 };

static struct page *page;
static struct outbound *table;
static char ***app_variables;

/// This process's connections to other services. Each entry has a descriptor above the low 32 bits of the
/// socket's inode number.
static _Atomic uint64_t tracked[TRACKED];
static _Atomic int has_tracked;

void watch_outbound(struct page *of, const char *path, char ***variables) {
    page = of;
    app_variables = variables;
    table = map_beside(path, ".outbound", sizeof *table);
    upstreams = map_beside(path, ".upstreams", sizeof *upstreams);
    if (upstreams && HAS(page->behavior, UPSTREAM_HOSTS)) separate_upstreams(*variables);
}

uint16_t loopback_port(void) { return table ? table->loopback_port : 0; }

void note_reached(void) {
    if (table && !table->is_reached) table->is_reached = 1;
}

// ---- The replica's own ports and addresses ----

static int is_own_port(uint16_t port) {
    for (int i = 0; i < OWN_PORTS; i++)
        if (table->own_ports[i] == port) return 1;
    return 0;
}

/// Servers listen as they start, so the first half of the list is never replaced.
static void add_own_port(uint16_t port) {
    enum { HALF = OWN_PORTS / 2 };
    if (!port || is_own_port(port)) return;
    uint64_t count = table->own_count++;
    table->own_ports[count < HALF ? count : HALF + count % HALF] = port;
}

APART int is_stream(int file) {
    int type = 0;
    uint32_t size = sizeof type;
    return !kernel(SYS_getsockopt, file, SOL_SOCKET, SO_TYPE, (long)&type, (long)&size, 0) &&
           type == SOCK_STREAM;
}

APART void note_listener(int file) {
    union address address;
    struct host host;
    uint32_t length = sizeof address;
    if (table && !kernel(SYS_getsockname, file, (long)&address, (long)&length, 0, 0, 0))
        add_own_port(host_of(&address, length, &host));
}

/// Tries to bind the address, which succeeds only if it belongs to this machine. No packet is sent.
APART int is_of_machine(const void *address) {
    union address any_port;
    uint32_t length = with_port(&any_port, address, 0);
    long file = kernel(SYS_socket, any_port.v4.sin_family, SOCK_DGRAM | SOCK_CLOEXEC, 0, 0, 0, 0);
    if (file < 0) return 0;
    long error = kernel(SYS_bind, file, (long)&any_port, length, 0, 0, 0);
    kernel(SYS_close, file, 0, 0, 0, 0, 0);
    return !error;
}

static int is_own(const void *address, uint16_t port) {
    for (int i = 0; i < DATABASE_PORTS; i++)
        if (table->database_ports[i] == port) return 1;
    // Tomcat wakes its own listener through an address of a network interface.
    if (!is_local(address)) return is_own_port(port) && is_of_machine(address);
    // A Durable app reads its last ordinal during its start, so a loopback port that it connects to then is its
    // database.
    if (table->policy & HAS_DATABASE && page->starting) add_own_port(port);
    return is_own_port(port);
}

// ---- The replica's own Unix sockets ----

static int is_own_unix(uint64_t socket) {
    for (int i = 0; i < OWN_UNIX; i++)
        if (table->own_unix[0][i] == socket || table->own_unix[1][i] == socket) return 1;
    return 0;
}

static void add_own_unix(uint64_t socket) {
    int list = page->starting != 0;
    if (socket && !is_own_unix(socket)) table->own_unix[list][table->unix_counts[list]++ % OWN_UNIX] = socket;
}

APART void note_binding(int file) {
    struct sockaddr_un address;
    uint32_t length = sizeof address;
    if (!table || !is_stream(file) || SYSTEM(getsockname, file, &address, &length)) return;
    note_reached();
    if (length <= sizeof address && is_unix(&address, length)) add_own_unix(identify_unix(&address, length));
}

APART static int is_own_socket(const struct sockaddr_un *address, uint32_t length, uint64_t socket) {
    // A Durable app's database is known by its path, since it gets another inode when its server restarts.
    uint64_t name = identify_name(address, length);
    if (table->policy & HAS_DATABASE && page->starting) add_own_unix(name);
    return is_own_unix(socket) || is_own_unix(name) || is_socket_in(page->files.origin, address->sun_path, socket);
}

// ---- Counting ----

/// Returns true if `slot` counts this destination. A host with a name is compared by name, since its addresses
/// change.
static int is_destination(const struct destination *slot, const struct host *host, uint16_t port,
                          const char *name) {
    if (slot->state != COMPLETE || slot->port != port) return 0;
    if (!port) return is_same_host(&slot->host, host);
    for (int i = 0; i < NAME_BYTES - 1; i++) {
        if (slot->name[i] != name[i]) return 0;
        if (!name[i]) break;
    }
    return *name || is_same_host(&slot->host, host);
}

/// `name` ends with a zero or after `size` bytes. That of an abstract socket also begins with a zero.
APART static void count(const struct host *host, uint16_t port, const char *name, uint32_t size, int is_blocked) {
    for (struct destination *slot = table->destinations; slot < table->destinations + DESTINATIONS; slot++) {
        uint32_t free = FREE;
        if (__atomic_compare_exchange_n((uint32_t *)&slot->state, &free, WRITING, 0, __ATOMIC_ACQUIRE,
                                        __ATOMIC_ACQUIRE)) {
            slot->port = port;
            slot->is_database = port && names_database(*app_variables, port);
            slot->host = *host;
            for (uint32_t i = 0; i < size && (name[i] || (!port && !i)); i++) slot->name[i] = name[i] ? name[i] : '@';
            slot->state = COMPLETE;
        }
        if (!is_destination(slot, host, port, name)) continue;
        ++*(is_blocked ? &slot->blocked : &slot->allowed);
        return;
    }
    table->unlisted++;
}

// ---- Blocking ----

/// A start counts as a replay: it is repeated at every restart, in every trial and in every audit.
static int is_blocking(void) {
    uint64_t first = table->new_from;
    return table->policy & BLOCKS_REPLAYS && (page->starting || !first || page->running < first);
}

/// Returns a value that distinguishes a socket from a later one with the same descriptor, or 0 if `file` is not
/// an open socket.
APART static uint64_t identify(uint32_t file) {
    struct stat about;
    if (kernel(SYS_fstat, file, (long)&about, 0, 0, 0, 0) || !S_ISSOCK(about.st_mode)) return 0;
    return (uint64_t)file << 32 | (uint32_t)about.st_ino;
}

/// Counts a connection to another service, and returns 0 or the error that it must fail with. An app that waits
/// for a server of its own expects ECONNREFUSED from one that `is_near`. One that `is_spared` is only counted.
static inline long admit(int file, const struct host *host, uint16_t port, const char *name, uint32_t size,
                         int is_near, int is_spared) {
    int is_refused = table->policy & REFUSES_DIRECT, is_blocked = !is_spared && (is_refused || is_blocking());
    if (table->policy & UNCOUNTED) return is_blocked ? -EPERM : 0;
    count(host, port, name, size, is_blocked);
    if (is_blocked) return is_refused && is_near ? -ECONNREFUSED : -EPERM;
    if (is_spared) return 0;
    tracked[file % TRACKED] = identify(file);
    has_tracked = 1;
    return 0;
}

APART long admit_connection(int file, const void *address, uint32_t length, const char *name) {
    struct host host;
    uint16_t port = table ? host_of(address, length, &host) : 0;
    if (!port || port == DNS_PORT || !is_stream(file)) return 0;
    // The sidecar answers at an upstream's port also in a replay. A process whose connections are not counted
    // is not the app, and may make no outcalls.
    if (upstream_at(address, length).real) return table->policy & UNCOUNTED ? -EPERM : 0;
    if (is_own(address, port)) return 0;
    // Another container of a pod may be a proxy for a shared database.
    int is_spared = is_local(address) && table->policy & OWNS_LOOPBACK && !HAS(page->behavior, REFUSED_DIRECT_CALLS);
    return admit(file, &host, port, name, NAME_BYTES - 1, is_local(address), is_spared);
}

APART long admit_unix_connection(int file, const void *address, uint32_t length) {
    if (!table || !is_unix(address, length) || !is_stream(file)) return 0;
    const char *path = ((const struct sockaddr_un *)address)->sun_path;
    uint64_t socket = is_system_socket(path) ? 0 : identify_unix(address, length);
    if (!socket || is_own_socket(address, length, socket)) return 0;
    struct host host = {{socket, socket >> 32}};
    return admit(file, &host, 0, path, length - PATH_AT, 1, !HAS(page->behavior, REFUSED_DIRECT_CALLS));
}

/// The sidecar turns on blocking before it sends a replay, when the app may still be working on the last new
/// request. So connections stay open until the app has read the replay.
static int has_replay_begun(void) { return page->running == page->sent; }

APART void cut_connections(void) {
    if (!has_tracked || !is_blocking() || !has_replay_begun()) return;
    has_tracked = 0;
    for (int i = 0; i < TRACKED; i++) {
        uint64_t socket = __atomic_exchange_n((uint64_t *)&tracked[i], 0, __ATOMIC_RELAXED);
        if (socket && identify(socket >> 32) == socket) kernel(SYS_shutdown, socket >> 32, SHUT_RDWR, 0, 0, 0, 0);
    }
}
