// Maps the page and the files beside it, and resets the page when the app starts.
#include "page.h"

#include <fcntl.h>
#include <string.h>
#include <sys/mman.h>

#include "owner.h"
#include "system.h"

/// Ends the process with a message. An app that continued with the real clock and randomness would differ from
/// the other replicas.
static void refuse(void) {
    static const char why[] =
        "byzantine: the file that BYZANTINE_PAGE names cannot be used. The sidecar makes it when it "
        "starts: is its directory there, and may this user read and write the file?\n";
    kernel(SYS_write, 2, (long)why, sizeof why - 1, 0, 0, 0);
    kernel(SYS_exit_group, 78, 0, 0, 0, 0, 0);
}

struct page *map_page(const char *path) {
    long file = kernel(SYS_openat, AT_FDCWD, (long)path, O_RDWR | O_CLOEXEC, 0, 0, 0);
    if (file < 0) refuse();
    long at = kernel(SYS_mmap, 0, sizeof(struct page), PROT_READ | PROT_WRITE, MAP_SHARED, file, 0);
    kernel(SYS_close, file, 0, 0, 0, 0, 0);
    if (at < 0 && at > -4096) refuse();
    if (((struct page *)at)->version != PAGE_VERSION) refuse();
    return (struct page *)at;
}

void *map_beside(const char *path, const char *suffix, size_t size) {
    static char name[4096];
    size_t length = strlen(path), added = strlen(suffix) + 1;
    if (length + added > sizeof name) return NULL;
    memcpy(name, path, length);
    memcpy(name + length, suffix, added);
    long file = kernel(SYS_openat, AT_FDCWD, (long)name, O_RDWR | O_CLOEXEC, 0, 0, 0);
    if (file < 0) return NULL;
    long at = kernel(SYS_mmap, 0, size, PROT_READ | PROT_WRITE, MAP_SHARED, file, 0);
    kernel(SYS_close, file, 0, 0, 0, 0, 0);
    return at < 0 && at > -4096 ? NULL : (void *)at;
}

static void clear_agenda(struct agenda *agenda) {
    for (int i = 0; i < agenda->used && i < TIMERS; i++) agenda->timers[i].state = TIMER_FREE;
    memset(agenda, 0, offsetof(struct agenda, timers));
    agenda->first = SYSTEM(getpid);
}

/// Resets the page for a start of the app. An app that keeps its data would generate the same identifiers
/// again, so the sidecar writes the time 0 for it, and it gets the real time and a key from the kernel.
static void begin(struct page *new) {
    new->start = new->initial;
    if (!new->start.time) kernel(SYS_getrandom, (long)new->start.key, 32, 0, 0, 0, 0);
    start_numbering(new);
    for (int i = 0; i < LENGTH_STREAMS && HAS(new->behavior, RANDOM_PER_LENGTH); i++) new->start_lengths.blocks[i] = 0;
    if (HAS(new->behavior, AGREED_MONOTONIC)) new->noticed[0] = new->noticed[1] = 0;
    if (HAS(new->behavior, AGREED_TIMERS)) clear_agenda(&new->agenda);
    new->starting = 1;
    new->running = new->sent;
}

/// The app's first process changes BYZANTINE_START to MEMBER in place, so its descendants use the page without
/// resetting it. A process beside the app changes the variable to OUTSIDER, so it and its descendants keep the
/// real clock and randomness.
int joins_app(struct page *page, const char *path, char *role) {
    if (role && *role == FIRST) {
        *role = starts_app(path) ? MEMBER : OUTSIDER;
        if (*role == MEMBER) begin(page);
    }
    return !role || *role != OUTSIDER;
}

struct moment *present(struct page *from) {
    return from->starting ? &from->start : &from->requests[from->running & 1];
}

void start_numbering(struct page *page) {
    if (!HAS(page->behavior, AGREED_FILES)) return;
    char *origin = page->files.origin;
    if (kernel(SYS_getcwd, (long)origin, sizeof page->files.origin, 0, 0, 0, 0) < 0 || *origin != '/')
        memcpy(origin, "/", 2);
    continue_numbering(page);
}

void continue_numbering(struct page *page) {
    if (!HAS(page->behavior, AGREED_FILES)) return;
    for (int i = 0; i < CREATION_COUNTERS; i++)
        if (page->files.created[i]) page->files.created[i] = 0;
    for (int i = 0; i < TEMPLATES && HAS(page->behavior, TEMPORARY_NAMES); i++)
        if (page->templates[i]) page->templates[i] = 0;
}
