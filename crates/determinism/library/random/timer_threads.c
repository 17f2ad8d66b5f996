// Recognizes a thread that runs on a timer. A timer fires at different moments on each replica, so what its
// thread draws must not shift what the request draws.
//
// Mistaking a handler for a timer would be worse than the reverse. So a thread counts as a timer only if, since
// before the request, it has blocked only in waits that expired. The kernel's count of context switches shows
// that, however a runtime parks its threads.
#include "timer_threads.h"

#include <sys/resource.h>

#include "../common/system.h"
#include "../process/shared_page.h"

/// The timeout of a pool's worker can expire just as it gets work. So `habit` counts a thread's recent requests
/// with draws, minus its timer expiries with draws, and a thread whose count reaches WORKER is not a timer.
enum { WORKER = 2, MAX_HABIT = 8 };

static __thread __attribute__((tls_model("initial-exec"))) struct {
    int has_read_request, has_expired, has_ticked, habit;
    long switches;     // at the end of the last expired wait
    uint64_t woken_in; // the last request in which the thread blocked in something other than an expired wait
    uint64_t served;   // the last request for which the thread has drawn
} thread;

static long voluntary_switches(void) {
    struct rusage usage = {0};
    kernel(SYS_getrusage, RUSAGE_THREAD, (long)&usage, 0, 0, 0, 0);
    return usage.ru_nvcsw;
}

void note_request_read(void) { thread.has_read_request = 1; }

void note_wakeup(int expired) {
    struct page *page = expired && !thread.has_read_request ? shared_with(TIMER_THREADS) : NULL;
    if (page) {
        long switches = voluntary_switches();
        if (!thread.has_expired || switches - thread.switches > 1) thread.woken_in = request_of(page);
        thread.switches = switches;
        thread.has_ticked = 1;
    }
    thread.has_expired = page != NULL;
}

int runs_on_timer(struct page *page) {
    if (thread.has_read_request) return 0;
    uint64_t request = request_of(page);
    int is_timed = thread.has_expired && thread.woken_in != request &&
                   voluntary_switches() == thread.switches;
    // Each expiry and each request counts once, however many draws it has.
    if (is_timed && thread.has_ticked && thread.habit > -MAX_HABIT) thread.habit--;
    if (!is_timed && thread.served != request && thread.habit < MAX_HABIT) thread.habit++;
    if (!is_timed) thread.served = request;
    thread.has_ticked = 0;
    return is_timed && thread.habit < WORKER;
}
