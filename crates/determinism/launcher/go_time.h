// What the launcher must know about a Go program's package `time`, from behavior V6 on.
#pragma once
#include "../library/common/executable.h"
#include "processor.h"

/// Addresses are those in the file, before a position-independent program is moved.
struct range {
    uint64_t start, end;
};

/// What a function does with time.
enum role {
    // The agent is told when these are called.
    SLEEPS,        // time.Sleep
    STARTS_TIMER,  // time.NewTimer, with the length as the first argument
    SETS_CALLBACK, // time.AfterFunc, likewise, and with the callback as the second
    RESETS_TIMER,  // with the length as the second
    SETS_DEADLINE, // of a file or socket; likewise
    PARSES_HEADER, // with its name as the first argument; it shows whose clock is the handler's
    SENDS_TICK,    // to the channel of a timer or ticker
    // The agent looks for these among the callers of the clock.
    READS_CLOCK,       // GO_CLOCK_READER, which calls the vDSO
    MAKES_TIME,        // time.Now
    MEASURES_REST,     // time.Until
    CONVERTS_DEADLINE, // into the length of a timer, with a `time.Until` that may be inlined
    CONVERTS_TIMEOUT,  // into a deadline, and that likewise
    COLLECTS_GARBAGE,  // on any goroutine
    MEASURES_JITTER,   // to seed crypto/rand in FIPS mode, which Go 1.26 does with `time.Since`
    READS_HEAD,        // of a request, in net/http
    // The agent looks for this as the creator of a goroutine.
    RUNS_CALLBACK,
    NO_ROLE,
};

enum { MAX_TIME_FUNCTIONS = 32, MAX_SHIFTS = 256, MAX_PROLOGUE = 32 };

/// The first instructions of a function, which a jump replaces: a comparison with the stack's limit, a
/// branch to the code that grows the stack, and instructions that work at any address.
struct prologue {
    uint8_t code[MAX_PROLOGUE];
    uint8_t branch, rest, length; // offsets; all 0 if the function is left alone
    uint64_t grow;
};

struct go_time {
    /// If not, the program cannot have behavior V6. Earlier versions need none of this.
    int is_recognized;
    int count;
    struct time_function {
        struct range code;
        enum role role;
        struct prologue prologue;
    } functions[MAX_TIME_FUNCTIONS];
    /// `time.Now` omits the monotonic reading if the seconds since 1885, shifted right by 33, are not 0.
    /// These are the addresses of the byte with that 33, in the function and its inlined copies.
    int shift_count;
    uint64_t shifts[MAX_SHIFTS];
};

/// Notes one function by its offsets from the first.
void note_time_function(struct go_time *time, struct bytes name, struct range code);

/// Turns the offsets into addresses, and reads the code. `first` is the address of the first function.
void locate_time(struct go_time *time, struct bytes file, uint64_t first);
