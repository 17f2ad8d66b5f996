// Behavior V2: gives CPython's objects the same addresses on every replica.
//
// Python hashes an object by its address, so the order of a set of objects changes with address
// space randomization. In SQLAlchemy that order becomes the order of a row's attributes. The arenas
// for small objects are therefore placed by the agreed randomness, which is secret. Code, stacks and
// the C heap are still placed by the kernel.
#include "python.h"

#include <stdlib.h>
#include <sys/mman.h>

#include "../common/system.h"
#include "../process/shared_page.h"
#include "../process/symbols.h"
#include "../random/streams.h"
#include "threaded_start.h"

/// Arenas start within 16 TiB above this address, far from where the kernel places anything.
static const uint64_t REGION = 1ULL << 44;
/// After this many bytes the addresses repeat; most arenas have been freed by then.
static const uint64_t SPAN = 1ULL << 40;
/// Smaller requests are not arenas but frame stacks, whose number depends on the threads.
enum { SMALLEST_ARENA = 256 << 10, ALIGNMENT = 1 << 20 };

static uint64_t base;
static _Atomic uint64_t used;

/// The address is a hint. If it is taken or out of range, the kernel chooses another.
static void *allocate(void *context, size_t size) {
    (void)context;
    uint64_t hint = 0;
    if (size >= SMALLEST_ARENA) hint = base + __atomic_fetch_add(&used, size, __ATOMIC_RELAXED) % SPAN;
    long at = kernel(SYS_mmap, hint, size, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    return at < 0 && at > -4096 ? NULL : (void *)at;
}

static void release(void *context, void *arena, size_t size) {
    (void)context;
    if (arena) kernel(SYS_munmap, (long)arena, size, 0, 0, 0, 0);
}

/// `PyObjectArenaAllocator`.
struct arena_allocator {
    void *context;
    void *(*allocate)(void *, size_t);
    void (*release)(void *, void *, size_t);
};

void place_python_objects(void) {
    struct page *page = shared_with(PYTHON_ADDRESSES);
    void (*use)(struct arena_allocator *) = find_anywhere("PyObject_SetArenaAllocator");
    if (!page || !use) return;
    watch_threaded_start(getenv("BYZANTINE_PAGE"));
    uint64_t offset;
    draw(page, &offset, sizeof offset);
    base = REGION + offset % REGION / ALIGNMENT * ALIGNMENT;
    use(&(struct arena_allocator){NULL, allocate, release});
}
