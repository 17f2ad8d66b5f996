// Prepares the launcher's process so that the program it executes next gets the agent.
//
// The child traces its parent, and not the reverse, so that the app keeps the launcher's process id
// and parent, and receives signals directly.
#include <elf.h>
#include <signal.h>
#include <sys/prctl.h>
#include <sys/ptrace.h>
#include <sys/socket.h>
#include <sys/wait.h>

#include "../../library/common/chacha.h"
#include "../launcher.h"
#include "tracer.h"

#define TEXT(number) #number
#define NUMBER(macro) TEXT(macro)
#define GO_RELEASE(minor) "1." TEXT(minor)

static char reason[256];
#define BECAUSE(...) (JOIN(reason, __VA_ARGS__), reason)

static const char *inspect(struct bytes file, const struct program *program, int behavior) {
    if (!HAS(behavior, AGENT_FEATURE))
        return "on " PROCESSOR ", that needs a service that was created with behavior version "
               NUMBER(AGENT_FEATURE) " or later; adopting the version does not help";
    if (program->machine != ELF_MACHINE) return "it is not built for " PROCESSOR;
    agent.is_go = program->kind == PROGRAM_GO;
    switch (agent.is_go ? inspect_go(file, &agent.go) : GO_SUPPORTED) {
    case GO_SUPPORTED:
        agent.compares_times = agent.is_go && HAS(behavior, GO_TIMES);
        if (agent.compares_times && !agent.go.time.is_recognized)
            return BECAUSE("the package `time` of its ", agent.go.version, " library is modified");
        // The app of an earlier behavior has run without the agent, and must replay as it ran.
        if (!agent.is_go || agent.go.minor >= GO_WITH_RAND || HAS(behavior, EARLY_GO)) return NULL;
        return BECAUSE("it was built with ", agent.go.version,
                       ", and a service of behavior version 2 needs Go " GO_RELEASE(GO_WITH_RAND) " or later");
    case GO_UNTESTED:
        return BECAUSE("it was built with ", *agent.go.version ? agent.go.version : "a Go before 1.18",
                       ", and only Go " GO_RELEASE(GO_OLDEST) " to " GO_RELEASE(GO_NEWEST) " are supported on " PROCESSOR);
    case GO_COMMAND:
        return "the go command starts the app where the launcher cannot reach it; build the app with "
               "`go build` and run the result";
    default: return BECAUSE("its ", agent.go.version, " runtime is modified or embedded in another program");
    }
}

/// Takes what the agent needs from the page. One block of the stream numbers this process.
static void derive_seeds(struct page *page) {
    uint64_t position = __atomic_fetch_add(&present(page)->blocks, 1, __ATOMIC_RELAXED);
    agent.process = (position * 2 + page->starting) & 0xfffff;
    // If the sidecar gives no key for the start, `start` has a key from the kernel.
    static const uint8_t none[32];
    const struct moment *source = memcmp(page->initial.key, none, 32) ? &page->initial : &page->start;
    uint32_t words[16];
    block(source->key, SIDE_STREAM | DERIVED | (uint64_t)FOR_MAP_SEED << 59, words);
    memcpy(agent.startup_seed, words, sizeof agent.startup_seed);
    memcpy(&agent.map_seed, words + 4, sizeof agent.map_seed);
    memcpy(agent.hash_key, words + 8, sizeof agent.hash_key);
}

/// The library cannot be loaded into a Go program that has a loader but no C library. The agent
/// restores the variable for the program's children.
static void hide_preload(void) {
    char *value = variable("LD_PRELOAD");
    if (value) *(value - sizeof "LD_PRELOAD") = HIDDEN_INITIAL;
}

/// Sends or receives one descriptor. Returns it, or a negative error.
static long pass_descriptor(long call, long channel, int descriptor) {
    struct {
        struct cmsghdr header;
        int descriptor;
    } rights = {{.cmsg_len = CMSG_LEN(sizeof(int)), .cmsg_level = SOL_SOCKET, .cmsg_type = SCM_RIGHTS},
                descriptor};
    char byte = 0;
    struct iovec data = {&byte, 1};
    struct msghdr message = {
        .msg_iov = &data, .msg_iovlen = 1, .msg_control = &rights, .msg_controllen = sizeof rights};
    long result = kernel(call, channel, (long)&message, MSG_NOSIGNAL, 0, 0, 0);
    return result < 0 ? result : rights.descriptor;
}

/// The tracer of a static program stays, and must not keep the app's pipes and sockets open.
static void close_all_but(long kept) {
    enum { CLOSE_RANGE = 436 };
    if (kept) kernel(CLOSE_RANGE, 0, kept - 1, 0, 0, 0, 0);
    kernel(CLOSE_RANGE, kept + 1, ~0U, 0, 0, 0, 0);
}

static _Noreturn void run_tracer(long channel, long app, const struct program *program,
                                 struct page *page, uint64_t signals) {
    char allowed;
    if (SYSTEM(read, channel, &allowed, 1) != 1) quit(0);
    long result = SYSTEM(ptrace, PTRACE_SEIZE, app, 0, PTRACE_O_TRACEEXEC | PTRACE_O_TRACESYSGOOD);
    SYSTEM(write, channel, &result, sizeof result);
    if (result < 0) quit(0);
    long listener = agent.is_go ? -1 : pass_descriptor(SYS_recvmsg, channel, -1);
    if (listener < 0) agent.tracer = SYSTEM(getpid);
    if (inject(app, program, signals) && listener >= 0) {
        close_all_but(listener);
        serve_getrandom(listener, app, page);
    }
    quit(0);
}

/// Returns the channel to the attached tracer, or a negative error.
static long start_tracer(const struct program *program, struct page *page) {
    int channel[2];
    long result = SYSTEM(socketpair, AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, channel);
    if (result < 0) return result;
    // Signals stay pending until the app is ready for them, and never end the tracer.
    uint64_t signals = block_signals(~0ULL);
    // A child without an exit signal is invisible to the app's `wait` calls.
    long app = SYSTEM(getpid), tracer = SYSTEM(clone, 0);
    SYSTEM(close, channel[tracer != 0]);
    if (!tracer) run_tracer(channel[1], app, program, page, signals);
    // A seccomp profile may kill the tracer, which then sends nothing.
    result = tracer < 0 ? tracer : -EPERM;
    if (tracer > 0) {
        SYSTEM(prctl, PR_SET_PTRACER, tracer);
        SYSTEM(write, channel[0], "", 1);
        SYSTEM(read, channel[0], &result, sizeof result);
    }
    if (!result) return channel[0];
    if (tracer > 0) SYSTEM(wait4, tracer, NULL, __WALL);
    SYSTEM(close, channel[0]);
    block_signals(signals);
    return result;
}

const char *provide(struct bytes file, const struct program *program, struct page *page, int behavior) {
    const char *problem = inspect(file, program, behavior);
    if (problem) return problem;
    if (page && agent.is_go) derive_seeds(page);
    agent.hides_preload = program->has_loader && !agent.go.uses_libc;
    long channel = start_tracer(program, page);
    if (channel < 0)
        return BECAUSE("ptrace is not allowed here (", error_text(channel),
                       "); check kernel.yama.ptrace_scope and the seccomp profile");
    if (agent.hides_preload) hide_preload();
    long listener = agent.is_go ? 0 : divert_getrandom();
    if (!agent.is_go && listener >= 0) pass_descriptor(SYS_sendmsg, channel, listener);
    SYSTEM(close, channel);
    if (listener >= 0) return NULL;
    return BECAUSE("its getrandom calls cannot be diverted (", error_text(listener),
                   "), which needs Linux 5.19, no other seccomp listener, and a runtime other than gVisor");
}

const char *shortfall(struct bytes file, const struct program *program) {
    if (program->kind != PROGRAM_GO || !is_in_fips_mode(file, variable("GODEBUG"))) return NULL;
    return "it runs in FIPS 140-3 mode, in which crypto/rand has its own generator, so a response or state "
           "that depends on it or on /dev/urandom differs between replicas. If the app has any, set "
           "GODEBUG=fips140=off";
}
