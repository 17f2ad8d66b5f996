// A vDSO whose wall clock shows the agreed time. Go, glibc and musl all read the clock through the
// vDSO. It has no `getrandom`, so they fall back to the system call.
#include <elf.h>
#include <sys/time.h>
#include <time.h>

#include "../../library/common/nanoseconds.h"
#include "agent.h"

/// A program that reads the clock this often in one request is waiting for it to move.
enum { POLLING_READS = 1000000, READS_PER_MS = 1000 };

static long (*kernel_clock)(clockid_t, struct timespec *);

static long real_clock(clockid_t clock, struct timespec *out) {
    return kernel_clock ? kernel_clock(clock, out) : SYSTEM(clock_gettime, clock, out);
}

static int64_t kernel_ns(clockid_t clock) {
    struct timespec real = {0};
    real_clock(clock, &real);
    return real.tv_sec * NS_PER_S + real.tv_nsec;
}

/// The clock stands still for as long as a request may take, and then runs on.
static int64_t overtime_ms(struct moment *now, int64_t real) {
    int64_t at = real / NS_PER_MS, first = now->first;
    if (!first) now->first = first = at;
    return at - first - now->stands;
}

static int64_t shown_ms(struct moment *now, uintptr_t goroutine) {
    static _Atomic uint64_t reads;
    int64_t overtime = overtime_ms(now, kernel_ns(CLOCK_MONOTONIC_COARSE)), polled = 0;
    if (!agent.is_go || is_handler(goroutine))
        polled = ((int64_t)count_in_moment(&reads) - POLLING_READS) / READS_PER_MS;
    int64_t ahead = overtime > polled ? overtime : polled;
    return now->time + (ahead > 0 ? ahead : 0);
}

/// For how long the app has been idle, or 0 while work after the response may be going on. Goroutines
/// that watch each other, as with a lease, need one clock that moves for all.
static int64_t idle_ms(uint64_t request, int64_t real) {
    enum { GRACE_MS = 2000 };
    static _Atomic uint64_t noticed;
    static _Atomic int64_t since;
    if (!has_request() || agent.page->answered != agent.page->running) return 0;
    if (noticed != request) {
        since = real;
        noticed = request;
    }
    int64_t idle = (real - since) / NS_PER_MS;
    return idle < GRACE_MS ? 0 : idle;
}

/// Behavior V6: Go's own readings, which serve comparisons and durations too.
static long read_go_clock(struct timespec *out, const struct goroutine *self, const uintptr_t *frame) {
    int64_t real = kernel_ns(CLOCK_MONOTONIC), shared;
    uint64_t request;
    struct moment *now;
    do {
        request = request_of(agent.page);
        now = present(agent.page);
        int64_t idle = is_foreground(self) ? 0 : idle_ms(request, real), overtime = overtime_ms(now, real);
        shared = now->time + (overtime > idle ? overtime : idle);
    } while (request != request_of(agent.page));
    if (!now->time) {
        note_real_time(self, kernel_ns(CLOCK_REALTIME) / NS_PER_MS, real);
        return real_clock(CLOCK_REALTIME, out);
    }
    int64_t ms = goroutine_time(self, frame, request, now, shared, real);
    if (ms == REAL_TIME) return real_clock(CLOCK_REALTIME, out);
    *out = wall_time(ms, now->micros);
    return 0;
}

long read_clock(clockid_t clock, struct timespec *out, uintptr_t goroutine,
                                      const uintptr_t *frame, uintptr_t caller) {
    if (clock != CLOCK_REALTIME && clock != CLOCK_REALTIME_COARSE) return real_clock(clock, out);
    if (agent.compares_times && role_at(caller) == READS_CLOCK)
        return read_go_clock(out, (void *)goroutine, GO_CLOCK_DEPTH ? (void *)frame[0] : frame);
    if (!agent.is_go) follow_sidecar(agent.page);
    struct moment *now = present(agent.page);
    if (!now->time) return real_clock(clock, out);
    int64_t ms = shown_ms(now, goroutine);
    *out = wall_time(ms, now->micros);
    return 0;
}

static long vdso_gettimeofday(struct timeval *out, struct timezone *zone) {
    struct timespec now = {0};
    read_clock(CLOCK_REALTIME, &now, 0, NULL, 0);
    if (out) *out = (struct timeval){now.tv_sec, now.tv_nsec / NS_PER_US};
    if (zone) *zone = (struct timezone){0};
    return 0;
}

static time_t vdso_time(time_t *out) {
    struct timespec now = {0};
    read_clock(CLOCK_REALTIME, &now, 0, NULL, 0);
    if (out) *out = now.tv_sec;
    return now.tv_sec;
}

// ---- The images ----

/// A function of the kernel's vDSO, or 0.
static uintptr_t find_in_vdso(uintptr_t image, const char *name) {
    const Elf64_Ehdr *header = (void *)image;
    const Elf64_Phdr *segments = (void *)(image + header->e_phoff);
    const Elf64_Dyn *entry = NULL;
    uintptr_t bias = 0, symbols = 0, names = 0, hash = 0;
    for (int i = 0; i < header->e_phnum; i++) {
        if (segments[i].p_type == PT_LOAD) bias = image + segments[i].p_offset - segments[i].p_vaddr;
        if (segments[i].p_type == PT_DYNAMIC) entry = (void *)(image + segments[i].p_offset);
    }
    for (; entry && entry->d_tag != DT_NULL; entry++) {
        if (entry->d_tag == DT_SYMTAB) symbols = bias + entry->d_un.d_ptr;
        if (entry->d_tag == DT_STRTAB) names = bias + entry->d_un.d_ptr;
        if (entry->d_tag == DT_HASH) hash = bias + entry->d_un.d_ptr;
    }
    // The second word of the hash table is the number of symbols.
    for (uint32_t i = 0; symbols && names && hash && i < ((uint32_t *)hash)[1]; i++) {
        const Elf64_Sym *symbol = (Elf64_Sym *)symbols + i;
        if (!strcmp((char *)names + symbol->st_name, name)) return bias + symbol->st_value;
    }
    return 0;
}

enum { SYMBOLS = 4, VERSION = 2 };

struct names {
    char none[1], version[16], clock_gettime[24], gettimeofday[24], time[16];
};

struct image {
    Elf64_Ehdr header;
    Elf64_Phdr segments[2];
    Elf64_Dyn dynamic[8];
    Elf64_Sym symbols[SYMBOLS];
    uint32_t hash[3 + SYMBOLS];
    Elf64_Verdef version;
    Elf64_Verdaux version_name;
    uint16_t versions[SYMBOLS];
    struct names names;
};

#define AT(field) offsetof(struct image, field)
#define FUNCTION(name) \
    {.st_name = offsetof(struct names, name), .st_info = ELF64_ST_INFO(STB_GLOBAL, STT_FUNC), .st_shndx = 1}

static struct image image = {
    .header = {.e_ident = {ELFMAG0, ELFMAG1, ELFMAG2, ELFMAG3, ELFCLASS64, ELFDATA2LSB, EV_CURRENT},
               .e_type = ET_DYN,
               .e_machine = ELF_MACHINE,
               .e_version = EV_CURRENT,
               .e_phoff = AT(segments),
               .e_ehsize = sizeof(Elf64_Ehdr),
               .e_phentsize = sizeof(Elf64_Phdr),
               .e_phnum = 2},
    .segments = {{PT_LOAD, PF_R | PF_X, 0, 0, 0, sizeof image, sizeof image, 8},
                 {PT_DYNAMIC, PF_R, AT(dynamic), AT(dynamic), 0, sizeof image.dynamic, sizeof image.dynamic, 8}},
    .dynamic = {{DT_HASH, {AT(hash)}},
                {DT_SYMTAB, {AT(symbols)}},
                {DT_SYMENT, {sizeof(Elf64_Sym)}},
                {DT_STRTAB, {AT(names)}},
                {DT_VERSYM, {AT(versions)}},
                {DT_VERDEF, {AT(version)}},
                {DT_VERDEFNUM, {1}}},
    .symbols = {{0}, FUNCTION(clock_gettime), FUNCTION(gettimeofday), FUNCTION(time)},
    // One bucket, whose chain has all symbols.
    .hash = {1, SYMBOLS, 1, 0, 2, 3, 0},
    .version = {VER_DEF_CURRENT, 0, VERSION, 1, VDSO_VERSION_HASH, sizeof(Elf64_Verdef), 0},
    .version_name = {offsetof(struct names, version), 0},
    .versions = {0, VERSION, VERSION, VERSION},
    .names = {"", VDSO_VERSION, VDSO_PREFIX "clock_gettime", VDSO_PREFIX "gettimeofday", VDSO_PREFIX "time"},
};

uintptr_t replace_vdso(uintptr_t original) {
    if (GO_ALLOWS_VDSO || !agent.is_go) kernel_clock = (void *)find_in_vdso(original, image.names.clock_gettime);
    uintptr_t base = (uintptr_t)&image;
    image.symbols[1].st_value = (uintptr_t)vdso_clock_gettime - base;
    image.symbols[2].st_value = (uintptr_t)vdso_gettimeofday - base;
    image.symbols[3].st_value = (uintptr_t)vdso_time - base;
    return base;
}
