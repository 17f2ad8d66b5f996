// The agent: the part of the launcher that runs inside the app.
//
// The tracer copies the launcher's whole image into the app, with the values that its variables have
// then. The copy is at another address, so the agent must not use a pointer that was stored earlier.
#pragma once
#include "../../library/common/machine.h"
#include "../../library/common/page.h"
#include "../base.h"
#include "../go.h"
#include "entries.h"

struct agent {
    // Set before the copy.
    int is_go, hides_preload;
    int compares_times;      // a Go program with behavior V6
    struct go_program go;
    uint64_t process;        // tells the app's processes apart in the streams of `runtime.rand`
    uint64_t startup_seed[2], map_seed;
    uint8_t hash_key[32];    // before Go 1.22, in place of `startup_seed`
    long tracer;             // a child to collect, or 0
    uintptr_t entry, bias;   // the program's entry point, and how far the program was moved

    // Set in the app.
    struct page *page;
    struct ports ports;
};

extern HIDDEN struct agent agent;

/// The variable LD_PRELOAD has this first letter while it is hidden from the loader.
enum { HIDDEN_INITIAL = 'X' };

/// Counts the calls within the moment in force, from 0.
uint64_t count_in_moment(_Atomic uint64_t *counter);

/// Puts the moment of the last request in force.
void enter_request(struct page *page, uint64_t request);

/// The same if it is not yet in force. This is for static programs, whose reads are not seen.
void follow_sidecar(struct page *page);

/// agent_clock.c: returns an ELF image that takes the place of the kernel's vDSO.
uintptr_t replace_vdso(uintptr_t original);

/// The start of a goroutine's descriptor in the runtime.
struct goroutine {
    uintptr_t stack_start, stack_end;
};

/// The runtime reuses descriptors, but never this number.
static inline uint64_t id_of(const struct goroutine *self) {
    int offset = agent.go.minor == 23 || agent.go.minor == 24 ? 160 : 152;
    return *(const uint64_t *)((const char *)self + offset);
}

static inline int contains(struct range code, uintptr_t address) {
    return address - agent.bias >= code.start && address - agent.bias < code.end;
}

// ---- agent_go.c ----

/// Whether a goroutine has read the request in force. If not, the app is starting or stopping.
int has_request(void);

/// Whether this goroutine has read it, or has reused the descriptor of the one that did.
int is_handler(uintptr_t goroutine);

/// Whether this very goroutine has read it, or else is the main goroutine.
int is_foreground(const struct goroutine *self);

/// Behavior V6: tells that a goroutine is parsing a header of that name.
void note_header(const struct goroutine *self, const char *name, size_t length);

// ---- agent_waits.c ----

void prepare_waits(void);

/// The role of the function at an address.
enum role role_at(uintptr_t address);

/// Records a reading in a start that has the real time.
void note_real_time(const struct goroutine *self, int64_t ms, int64_t real);

enum { REAL_TIME = -1 };

/// What the wall clock shows a goroutine: ms, or REAL_TIME. `shared` is what it shows all in the moment `request`,
/// `real` the monotonic clock in ns, and `frame` the frame pointer in `time.now`.
int64_t goroutine_time(const struct goroutine *self, const uintptr_t *frame, uint64_t request,
                       const struct moment *now, int64_t shared, int64_t real);
