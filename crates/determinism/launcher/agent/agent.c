// Runs in the app before its entry point: after the loader, if any, and before the Go runtime.
#include "agent.h"

#include <elf.h>
#include <sys/utsname.h>
#include <sys/wait.h>

#include "../../library/common/outbound.h"
#include "../../library/common/reader.h"
#include "../../library/common/refused_writes.h"

struct agent agent;

static void find_machine(void) {
    struct utsname machine;
    int is_agreed = HAS(agent.page->behavior, AGREED_MACHINE);
    if (is_agreed || variable("BYZANTINE_READER")) agent.ports = parse_ports(variable("BYZANTINE_PORT"));
    if (is_agreed && !SYSTEM(uname, &machine)) show_host(environment, machine.nodename);
}

/// Returns the program's entry point.
uintptr_t prepare_app(long *stack) {
    relocate();
    if (agent.tracer) SYSTEM(wait4, agent.tracer, NULL, __WALL);
    char **word = environment = (char **)(stack + stack[0] + 2);
    for (; *word; word++)
        if (agent.hides_preload && **word == HIDDEN_INITIAL && after(*word + 1, "D_PRELOAD="))
            **word = 'L';
    agent.page = map_page(variable("BYZANTINE_PAGE"));
    watch_outbound(agent.page, variable("BYZANTINE_PAGE"), &environment);
    watch_reader(variable("BYZANTINE_PAGE"));
    watch_refused_writes(variable("BYZANTINE_PAGE"));
    find_machine();
    if (agent.compares_times) prepare_waits();
    // The loader leaves gaps where it removes variables.
    while (!*word) word++;
    for (Elf64_auxv_t *pair = (void *)word; pair->a_type != AT_NULL; pair++) {
        uint64_t *value = &pair->a_un.a_val;
        if (pair->a_type == AT_ENTRY) *value = agent.entry;
        if (pair->a_type == AT_SYSINFO_EHDR) *value = replace_vdso(*value);
        // Go derives its hash keys from these bytes. C uses them for stack canaries only.
        if (pair->a_type == AT_RANDOM && agent.is_go)
            memcpy((void *)*value, agent.startup_seed, sizeof agent.startup_seed);
    }
    return agent.entry;
}

uint64_t count_in_moment(_Atomic uint64_t *counter) {
    enum { COUNT_BITS = 38 };
    return count_from(counter, agent.page->running * 2 + agent.page->starting, COUNT_BITS);
}

void enter_request(struct page *page, uint64_t request) {
    continue_numbering(page);
    page->running = request;
    page->starting = 0;
}

void follow_sidecar(struct page *page) {
    uint64_t sent = page->sent;
    if (page->running != sent) enter_request(page, sent);
}
