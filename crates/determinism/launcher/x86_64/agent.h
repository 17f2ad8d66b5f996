// The agent: the part of the launcher that runs inside the app.
//
// The tracer copies the launcher's whole image into the app, with the values that its variables have
// then. The copy is at another address, so the agent must not use a pointer that was stored earlier.
#pragma once
#include "../../library/machine.h"
#include "../../library/page.h"
#include "../base.h"
#include "../go.h"

struct agent {
    // Set before the copy.
    int is_go, hides_preload;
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

/// Where the app is redirected: at its entry point, and in the functions of `struct go_program`.
HIDDEN void agent_entry(void), agent_syscall(void), agent_rand(void), agent_hash_keys(void);

/// Counts the calls within the moment in force, from 0.
uint64_t count_in_moment(_Atomic uint64_t *counter);

/// Puts the moment of the last request in force.
void enter_request(struct page *page, uint64_t request);

/// The same if it is not yet in force. This is for static programs, whose reads are not seen.
void follow_sidecar(struct page *page);

/// agent_clock.c: returns an ELF image that takes the place of the kernel's vDSO.
uintptr_t replace_vdso(uintptr_t original);

/// agent_go.c: whether this goroutine has read the request in force.
int is_handler(uintptr_t goroutine);
