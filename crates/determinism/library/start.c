// Takes the page into use when a program starts.
#include <fcntl.h>
#include <stdlib.h>
#include <sys/mman.h>

#include "files.h"
#include "page.h"
#include "python.h"
#include "system.h"

static struct page *page;
static _Atomic int looked;

/// Ends the program: it would go on with a clock and randomness of its own, and differ.
static void refuse(void) {
    static const char why[] =
        "byzantine: the file that BYZANTINE_PAGE names cannot be used. The sidecar makes it when it "
        "starts: is its directory there, and may this user read and write the file?\n";
    kernel(SYS_write, 2, (long)why, sizeof why - 1, 0, 0, 0);
    kernel(SYS_exit_group, 78, 0, 0, 0, 0, 0);
}

static struct page *map(const char *path) {
    long file = kernel(SYS_openat, AT_FDCWD, (long)path, O_RDWR | O_CLOEXEC, 0, 0, 0);
    if (file < 0) refuse();
    long at = kernel(SYS_mmap, 0, sizeof(struct page), PROT_READ | PROT_WRITE, MAP_SHARED, file, 0);
    kernel(SYS_close, file, 0, 0, 0, 0, 0);
    if (at < 0 && at > -4096) refuse();
    if (((struct page *)at)->version != PAGE_VERSION) refuse();
    return (struct page *)at;
}

/// A program begins anew. One that keeps its data would make the same identifiers again, so it gets
/// the real time and a key of the kernel's: the sidecar says so by no time.
static void begin(struct page *new) {
    new->start = new->initial;
    if (!new->start.time) kernel(SYS_getrandom, (long)new->start.key, 32, 0, 0, 0, 0);
    start_numbering(new);
    new->starting = 1;
    new->running = new->sent;
}

/// The first process of a program changes BYZANTINE_START in place, and so for all that it starts:
/// they join it, and go on where it is. A process beside the app marks itself and its descendants in
/// the same way, and they keep the real clock and real randomness.
struct page *shared(void) {
    if (looked) return page;
    looked = 1;
    const char *path = getenv("BYZANTINE_PAGE");
    if (!path) return NULL;
    enum { MEMBER = '0', FIRST = '1', OUTSIDER = '2' };
    char *role = getenv("BYZANTINE_START");
    if (role && *role == OUTSIDER) return NULL;
    struct page *found = map(path);
    if (role && *role == FIRST) {
        *role = starts_app(path) ? MEMBER : OUTSIDER;
        if (*role == OUTSIDER) return NULL;
        begin(found);
    }
    return page = found;
}

struct moment *present(struct page *from) {
    return from->starting ? &from->start : &from->requests[from->running & 1];
}

struct rand_method {
    void *seed;
    int (*bytes)(unsigned char *, int);
    void *cleanup, *add;
    int (*pseudo_bytes)(unsigned char *, int);
    int (*status)(void);
};
int RAND_bytes(unsigned char *buffer, int length);
static int is_seeded(void) { return 1; }

/// Before `main`. A program that has OpenSSL inside, such as node, does not see our RAND_bytes, and
/// is asked to call it.
__attribute__((constructor)) static void start(void) {
    static const struct rand_method ours = {NULL, RAND_bytes, NULL, NULL, RAND_bytes, is_seeded};
    resolve_all();
    if (!shared()) return;
    watch_inherited();
    place_python_objects();
    int (*use)(const struct rand_method *) = find_anywhere("RAND_set_rand_method");
    if (use) use(&ours);
}
