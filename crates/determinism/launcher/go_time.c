// Finds the places at which a Go program reads the clock and waits for it.
#include "go_time.h"

#include "search.h"

/// Arrays, because the launcher is not relocated and so cannot have a table of pointers.
static const struct {
    char name[40];
    enum role role;
} ROLES[] = {
    {"time.Sleep", SLEEPS},
    {"time.NewTimer", STARTS_TIMER},
    {"time.AfterFunc", SETS_CALLBACK},
    {"time.(*Timer).Reset", RESETS_TIMER},
    {"internal/poll.runtime_pollSetDeadline", SETS_DEADLINE},
    {"net/textproto.canonicalMIMEHeaderKey", PARSES_HEADER},
    {"time.sendTime", SENDS_TICK},
    {"time.now", READS_CLOCK},
    {"time.Now", MAKES_TIME},
    {"time.Until", MEASURES_REST},
    {"internal/poll.setDeadlineImpl", CONVERTS_DEADLINE},
    {"context.WithTimeout", CONVERTS_TIMEOUT},
    {"context.WithTimeoutCause", CONVERTS_TIMEOUT},
    {"runtime.gcMarkTermination", COLLECTS_GARBAGE},
    {"net/http.(*conn).readRequest", READS_HEAD},
    {"net/http.(*conn).readRequest.func1", READS_HEAD},
    {"time.goFunc", RUNS_CALLBACK},
};

/// The instructions of Go's prologues, by their first bytes.
static const struct {
    uint8_t known, length;
    uint8_t start[4];
} MOVABLE[] = {
    {4, 4, {0x49, 0x3b, 0x66, 0x10}}, // cmp 16(%r14), %rsp
    {4, 4, {0x4d, 0x3b, 0x66, 0x10}}, // cmp 16(%r14), %r12
    {4, 5, {0x4c, 0x8d, 0x64, 0x24}}, // lea N(%rsp), %r12
    {4, 8, {0x4c, 0x8d, 0xa4, 0x24}}, // the same, with a large N
    {1, 1, {0x55}},                   // push %rbp
    {3, 3, {0x48, 0x89, 0xe5}},       // mov %rsp, %rbp
    {3, 4, {0x48, 0x83, 0xec}},       // sub $N, %rsp
    {3, 7, {0x48, 0x81, 0xec}},       // the same, with a large N
    {3, 4, {0x48, 0x83, 0xc4}},       // add $-128, %rsp
    {4, 5, {0x48, 0x89, 0x6c, 0x24}}, // mov %rbp, N(%rsp)
    {4, 8, {0x48, 0x89, 0xac, 0x24}}, // the same, with a large N
};

#define COUNT(array) (sizeof array / sizeof *array)

void note_time_function(struct go_time *time, struct bytes name, struct range code) {
    for (size_t i = 0; i < COUNT(ROLES); i++) {
        // Most names differ in these bytes, and a large program has a million.
        if (!has_prefix(name, ROLES[i].name, sizeof "time")) continue;
        if (has_prefix(name, ROLES[i].name, strlen(ROLES[i].name) + 1) && time->count < MAX_TIME_FUNCTIONS)
            time->functions[time->count++] = (struct time_function){.code = code, .role = ROLES[i].role};
    }
}

static size_t movable_length(struct bytes code) {
    for (size_t i = 0; i < COUNT(MOVABLE); i++)
        if (has_prefix(code, (const char *)MOVABLE[i].start, MOVABLE[i].known)) return MOVABLE[i].length;
    return 0;
}

/// The length of a `jbe`, or 0.
static size_t branch_length(struct bytes code, int32_t *distance) {
    int8_t near;
    if (STARTS(code, "\x76") && READ_AT(code, 1, &near)) return *distance = near, 2;
    return STARTS(code, "\x0f\x86") && READ_AT(code, 2, distance) ? 6 : 0;
}

static int read_prologue(struct bytes code, uint64_t address, struct prologue *out) {
    struct prologue found = {0};
    while (found.length < JUMP_LENGTH) {
        int32_t distance = 0;
        struct bytes next = from(code, found.length);
        size_t branch = found.rest ? 0 : branch_length(next, &distance);
        size_t length = branch ? branch : movable_length(next);
        if (!length || length > next.length) return 0;
        if (branch) {
            found.branch = found.length, found.rest = found.length + length;
            found.grow = address + found.rest + distance;
        }
        found.length += length;
    }
    if (!found.branch) return 0;
    memcpy(found.code, code.start, found.length);
    *out = found;
    return 1;
}

/// Finds each `shr $33, REGISTER` that follows the seconds from 1885 to 1970.
static void find_shifts(struct go_time *time, struct bytes code, uint64_t address) {
    enum { REACH = 64, SHIFT_LENGTH = 4 };
    for (struct bytes rest = code; (rest = find_bytes(rest, "\x80\x77\xe0\x9f", 4)).start;) {
        rest = from(rest, 4);
        for (size_t at = 0; at < REACH && at + SHIFT_LENGTH <= rest.length; at++) {
            const uint8_t *next = rest.start + at;
            if ((next[0] & 0xfe) != 0x48 || next[1] != 0xc1 || (next[2] & 0xf8) != 0xe8 || next[3] != 33) continue;
            if (time->shift_count == MAX_SHIFTS) return;
            time->shifts[time->shift_count++] = address + (next + 3 - code.start);
            break;
        }
    }
}

void locate_time(struct go_time *time, struct bytes file, uint64_t first) {
    static const char profile[] = "\nbuild\t-pgo=";
    struct section text = find_section(file, ".text");
    // Only profile-guided optimization inlines `time.Now`.
    int has_copies = !!find_bytes(find_section(file, ".go.buildinfo").content, profile, sizeof profile - 1).start;
    if (has_copies) find_shifts(time, text.content, text.address);
    // By role, because a wrapper for assembly code has the same name as its function, and no prologue.
    unsigned present = 0, understood = 0;
    for (int i = 0; i < time->count; i++) {
        struct time_function *function = &time->functions[i];
        uint64_t start = function->code.start += first, end = function->code.end += first;
        struct bytes code = slice(text.content, start - text.address, end - start);
        if (function->role == MAKES_TIME && !has_copies) find_shifts(time, code, start);
        unsigned is_understood = function->role != MAKES_TIME || time->shift_count;
        if (function->role <= SENDS_TICK) is_understood = read_prologue(code, start, &function->prologue);
        present |= 1U << function->role;
        understood |= is_understood << function->role;
    }
    time->is_recognized = present == understood && time->count < MAX_TIME_FUNCTIONS && time->shift_count < MAX_SHIFTS;
}
