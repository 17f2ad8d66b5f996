// Replaces functions of the Go runtime: `Syscall6`, and those that draw random numbers.
//
// This code runs on a goroutine's stack, of which Go guarantees only about 600 bytes here. A test
// checks the frame sizes. It must also leave the vector registers alone, and build.rs sees to that.
#include <sys/stat.h>
#include <sys/utsname.h>

#include "../../library/common/chacha.h"
#include "../../library/common/loopback.h"
#include "../../library/common/outbound.h"
#include "../../library/common/reader.h"
#include "../../library/common/refused_writes.h"
#include "../../library/common/request_marker.h"
#include "../../library/common/upstreams.h"
#include "agent.h"

static _Atomic uintptr_t handler, main_goroutine;
static _Atomic uint64_t handled; // the number of the request that `handler` read
static _Atomic uint64_t handler_id;

int has_request(void) { return !agent.page->starting && handled == agent.page->running; }

int is_handler(uintptr_t goroutine) { return has_request() && goroutine == handler; }

int is_foreground(const struct goroutine *self) {
    enum { MAIN_ID = 1 };
    return id_of(self) == (has_request() ? handler_id : MAIN_ID);
}

/// Behind a listener that buffers, another goroutine may have read the head, depending on the timing:
/// one that detects the protocol, or net/http's watcher for the end of the previous request.
void note_header(const struct goroutine *self, const char *name, size_t length) {
    enum { LINE_BREAK = 2, NAME = MARKER - LINE_BREAK - 1 };
    static _Atomic uint64_t parsed;
    if (length != NAME || search(LINE_BREAK, name, NAME) != LINE_BREAK + NAME || parsed == handled) return;
    parsed = handled;
    handler = (uintptr_t)self;
    handler_id = id_of(self);
}

/// Follows the frame pointers to see whether `runtime.main` is among the callers.
static int is_main(const struct goroutine *self, const uintptr_t *frame) {
    uintptr_t lowest = self->stack_start;
    while (!main_goroutine && (uintptr_t)frame >= lowest && (uintptr_t)(frame + 2) <= self->stack_end) {
        if (contains(agent.go.main, frame[1])) main_goroutine = (uintptr_t)self;
        lowest = (uintptr_t)(frame + 2);
        frame = (const uintptr_t *)frame[0];
    }
    return main_goroutine == (uintptr_t)self;
}

/// One goroutine has streams to itself, so that background work cannot shift what it draws: the one
/// that read the request, or else the main goroutine. All others share the side streams.
static int uses_side_streams(const struct goroutine *self, const uintptr_t *frame) {
    return has_request() ? (uintptr_t)self != handler : !is_main(self, frame);
}

// ---- runtime.rand ----

static enum purpose purpose_at(uintptr_t caller) {
    for (int i = 0; i < agent.go.caller_count; i++)
        if (contains(agent.go.callers[i].code, caller)) return agent.go.callers[i].purpose;
    return FOR_OTHER;
}

/// Maps are created and iterated all the time, also in the background, so they take nothing from a
/// stream: the seed is one secret number for the process, and the order is one for each request.
uint64_t go_rand(const struct goroutine *self, const uintptr_t *frame,
                                       uintptr_t caller) {
    static _Atomic uint64_t drawn[PURPOSES][2];
    enum purpose purpose = purpose_at(caller);
    if (purpose == FOR_MAP_SEED) return agent.map_seed;
    // From the top: 2 bits that no other use of the key sets together, purpose, side, process, count.
    uint64_t counter = SIDE_STREAM | DERIVED | (uint64_t)purpose << 59;
    if (purpose != FOR_MAP_ORDER) {
        uint64_t is_side = uses_side_streams(self, frame);
        counter |= is_side << 58 | agent.process << 38 | count_in_moment(&drawn[purpose][is_side]);
    }
    uint32_t words[16];
    block(present(agent.page)->key, counter, words);
    return (uint64_t)words[0] << 32 | words[1];
}

// ---- runtime.getRandomData ----

void go_hash_keys(uint8_t *out, size_t length) {
    uint32_t words[16];
    for (size_t i = 0; i < length; i++) {
        if (i % sizeof words == 0) block(agent.hash_key, i / sizeof words, words);
        out[i] = ((uint8_t *)words)[i % sizeof words];
    }
}

// ---- Syscall6 ----

enum { MAX_DESCRIPTORS = 65536 };

/// For each descriptor: how much of the marker its last read ended with, and whether it was opened
/// in /dev. The second is only a hint, because closing is not tracked.
static _Atomic uint8_t partial[MAX_DESCRIPTORS], maybe_device[MAX_DESCRIPTORS];

__attribute__((noinline)) static int is_random_device(unsigned file) {
    enum { RANDOM = 0x108, URANDOM = 0x109 };
    struct stat about;
    return !SYSTEM(fstat, file, &about) && S_ISCHR(about.st_mode) &&
           (about.st_rdev == RANDOM || about.st_rdev == URANDOM);
}

__attribute__((noinline)) static void fill(void *buffer, size_t length, int is_side) {
    take_bytes(present(agent.page), is_side, buffer, length);
}

/// A request's moment comes into force when its head is read, as with the library.
static void look_for_request(const struct goroutine *self, unsigned file, const char *data, size_t length) {
    uint64_t sent = agent.page->sent;
    if (handled == sent) return;
    int matched = search(file < MAX_DESCRIPTORS ? partial[file] : 0, data, length);
    if (file < MAX_DESCRIPTORS) partial[file] = matched % MARKER;
    if (matched < MARKER) return;
    handler = (uintptr_t)self;
    handler_id = id_of(self);
    handled = sent;
    enter_request(agent.page, sent);
    cut_connections();
}

/// The calls that library/network/machine.c replaces.
__attribute__((noinline)) static long call_on_machine(const long call[7]) {
    long number = call[0], length = call[3];
    void *address = (void *)call[2];
    union address real;
    int is_name = number == SYS_getsockname || number == SYS_getpeername;
    int is_seen = (number == SYS_bind || number == SYS_connect) && has_port(address, length, agent.ports.seen);
    uint16_t port = is_seen && (number == SYS_bind || is_local(address)) ? agent.ports.real : 0;
    if (!port && number == SYS_connect) port = upstream_at(address, length).real;
    if (port) length = with_port(&real, address, port), address = &real;
    if (number == SYS_bind) address = (void *)confine_listener(call[1], address, length, &real);
    if (number == SYS_connect) address = (void *)follow_listener(call[1], address, length, &real);
    uint32_t *stored = (uint32_t *)call[3], size = is_name && stored ? *stored : 0;
    long result = kernel(number, call[1], (long)address, length, 0, 0, 0);
    if (result) return result;
    if (is_name) show_name(agent.ports, address, *stored < size ? *stored : size, number == SYS_getpeername);
    char *host = number == SYS_uname ? ((struct utsname *)call[1])->nodename : NULL;
    for (size_t i = 0; host && i < sizeof(((struct utsname *)0)->nodename); i++)
        host[i] = i < sizeof AGREED_HOST ? AGREED_HOST[i] : 0;
    return 0;
}

static int is_on_machine(long number) {
    if (number == SYS_uname) return HAS(agent.page->behavior, AGREED_MACHINE);
    int has_address = number == SYS_bind || number == SYS_connect || number == SYS_getsockname ||
                      number == SYS_getpeername;
    return has_address && (agent.ports.seen || upstreams || loopback_port());
}

/// Go resolves names by itself, so they are unknown here.
static long admit(int file, const void *address, uint32_t length) {
    int is_app = has_port(address, length, agent.ports.seen) && is_local(address);
    if (is_app) return 0;
    long refusal = admit_connection(file, address, length, "");
    if (!refusal) refusal = admit_destination(file, address, length);
    return refusal ? refusal : admit_unix_connection(file, address, length);
}

/// 0, or the error that a call must fail with.
static long refusal_of(const long call[7]) {
    switch (call[0]) {
    case SYS_connect: return admit(call[1], (const void *)call[2], call[3]);
    case SYS_sendto: return admit_destination(call[1], (const void *)call[5], call[6]);
    case SYS_sendmsg:
    case SYS_sendmmsg: return admit_message(call[1], (const void *)call[2]);
    case SYS_openat: return admit_path(call[1], (const char *)call[2]);
    default: return 0;
    }
}

/// Whether the first two arguments of a system call are a directory and a path that it may change.
static int changes_path(long number) {
    return number == SYS_openat || number == SYS_mkdirat || number == SYS_unlinkat || number == SYS_renameat ||
           number == SYS_renameat2;
}

/// `call` has the number and the arguments. The kernel makes every call, and so validates it.
long go_syscall(const struct goroutine *self, const uintptr_t *frame,
                                      const long call[7]) {
    long refusal = refusal_of(call);
    if (refusal) return refusal;
    long result = is_on_machine(call[0]) ? call_on_machine(call)
                                         : kernel(call[0], call[1], call[2], call[3], call[4], call[5], call[6]);
    unsigned file = call[1];
    if ((call[0] == SYS_bind || call[0] == SYS_listen) && !result) note_own_socket(file);
    if (call[0] == SYS_bind && !result) note_binding(file);
    if (call[0] == SYS_listen && !result) note_listener(file);
    if (call[0] == SYS_openat && result >= 0 && result < MAX_DESCRIPTORS)
        maybe_device[result] = after((const char *)call[2], "/dev/") != NULL;
    if (result < 0 && changes_path(call[0])) note_failed_write(-result, call[1], (const char *)call[2]);
    if (result <= 0) return result;
    if (call[0] == SYS_getrandom) fill((void *)call[1], result, uses_side_streams(self, frame));
    if (call[0] != SYS_read) return result;
    if (file < MAX_DESCRIPTORS && maybe_device[file] && is_random_device(file))
        fill((void *)call[2], result, uses_side_streams(self, frame));
    else
        look_for_request(self, file, (const char *)call[2], result);
    return result;
}
