// Implements the monotonic clock of agreed timing before behavior V6. The clock is frozen during a request, and
// advances for one thread by the timeout of each of that thread's waits that expires.
//
// One clock for all threads would also advance with the timers of other threads, which differ between replicas.
#include "durations.h"

#include "../common/nanoseconds.h"
#include "../process/real_clock.h"
#include "../process/shared_page.h"

/// After this time in one request, the clock shows the real time, so that a wait which the library does not see
/// ends too.
static const int64_t STANDS = 3 * (int64_t)NS_PER_S;

/// A thread that reads the clock this often without a wait also sees the real time.
enum { MAX_READINGS = 100000 };

enum { TAG_BITS = 24 };

static int is_enabled;

/// The time of the first reading in a request, in ms, above the low bits of that request's number.
static _Atomic uint64_t first_reading;

static __thread __attribute__((tls_model("initial-exec"))) struct {
    uint64_t request;
    int64_t began, waited; // the thread's clock shows the sum
    int64_t shown;         // the latest reading
    int64_t remaining;     // until the deadline of the current wait, by the thread's clock
    int readings;
} thread;

void agree_on_durations(void) { is_enabled = 1; }

/// Returns the time of the first reading in this request. It is rounded up to a millisecond, so that no earlier
/// reading is later.
static int64_t beginning(uint64_t request, int64_t real) {
    const uint64_t mask = (1 << TAG_BITS) - 1;
    uint64_t seen = first_reading, ours = (uint64_t)(real / NS_PER_MS + 1) << TAG_BITS | (request & mask);
    while ((seen ^ ours) & mask)
        if (__atomic_compare_exchange_n((uint64_t *)&first_reading, &seen, ours, 0, __ATOMIC_RELAXED,
                                        __ATOMIC_RELAXED))
            seen = ours;
    return (int64_t)(seen >> TAG_BITS) * NS_PER_MS;
}

static int stands(int64_t real) {
    struct page *page = shared();
    if (page->starting) return 0;
    uint64_t request = request_of(page);
    if (thread.request != request) {
        thread.request = request;
        thread.began = beginning(request, real);
        thread.waited = thread.readings = 0;
    }
    return real < thread.began + STANDS && thread.readings < MAX_READINGS;
}

static int64_t shown(int64_t real) {
    int64_t now = stands(real) ? thread.began + thread.waited : real;
    return thread.shown = now > thread.shown ? now : thread.shown;
}

void show_monotonic(struct timespec *reading) {
    if (!is_enabled) return;
    // Always read the precise clock. The coarse one lags, and must not decide where the clock is frozen.
    *reading = to_timespec(shown(real_ns(CLOCK_MONOTONIC)));
    if (thread.readings < MAX_READINGS) thread.readings++;
}

struct timespec after_duration(const struct timespec *deadline) {
    if (!is_enabled) return *deadline;
    int64_t real = real_ns(CLOCK_MONOTONIC);
    int64_t remaining = to_ns(deadline->tv_sec, deadline->tv_nsec) - shown(real);
    thread.remaining = remaining > 0 ? remaining : 0;
    return to_timespec(real + thread.remaining);
}

/// A timer's expiry arrives as an event, not as an expired wait. A loop that sets the timer again until the
/// clock has advanced would continue for as long as the clock is frozen.
void release_durations(void) {
    if (is_enabled && stands(real_ns(CLOCK_MONOTONIC))) thread.readings = MAX_READINGS;
}

void count_wait(int64_t ns, int expired) {
    if (!is_enabled) return;
    if (thread.remaining) ns = thread.remaining;
    thread.remaining = 0;
    int64_t real = expired && ns > 0 ? real_ns(CLOCK_MONOTONIC) : 0;
    if (!real || !stands(real)) return;
    // A wait that began before the request must not move the clock ahead of the real one.
    int64_t most = real - thread.began + NS_PER_MS;
    thread.waited = ns < most - thread.waited ? thread.waited + ns : most;
    thread.readings = 0;
}
