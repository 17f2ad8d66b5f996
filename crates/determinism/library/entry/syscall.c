// Replaces `syscall`, through which runtimes such as libuv and Rust make system calls by number.
#include <fcntl.h>
#include <sys/random.h>

#include "../common/nanoseconds.h"
#include "../common/system.h"
#include "../files/files.h"
#include "../process/real_clock.h"
#include "../process/shared_page.h"
#include "../process/symbols.h"
#include "../time/clock.h"
#include "../time/polling.h"
#include "../timers/timers.h"

PUBLIC long wrap_syscall(long, long, long, long, long, long, long) __asm__("syscall");
PUBLIC int wrap_renameat2(int, const char *, int, const char *, unsigned) __asm__("renameat2");

static long futex(long word, long operation, long value, long timeout, long other, long mask) {
    enum { WAIT = 0, WAIT_BITSET = 9, COMMAND = 127, ON_WALL_CLOCK = 256 };
    long command = operation & COMMAND;
    const struct timespec *time = (void *)timeout;
    struct timespec at;
    int64_t ns = -1;
    int waits = command == WAIT || command == WAIT_BITSET;
    if (waits) note_waiting();
    if (waits && time) ns = to_ns(time->tv_sec, time->tv_nsec);
    if (command == WAIT_BITSET && time) {
        at = operation & ON_WALL_CLOCK ? real_deadline(time) : real_monotonic_deadline(CLOCK_MONOTONIC, time);
        timeout = (long)&at;
        clockid_t clock = operation & ON_WALL_CLOCK ? CLOCK_REALTIME : CLOCK_MONOTONIC;
        ns = to_ns(at.tv_sec, at.tv_nsec) - real_ns(clock);
    }
    struct timer *timer = waits && time ? set_timer(FOR_DEADLINE, command == WAIT ? ns : time_to_deadline()) : NULL;
    if (timer) timeout = (long)&timer->limit;
    long result = ORIGINAL(syscall)(SYS_futex, word, operation, value, timeout, other, mask);
    if (has_expired(timer) && result < 0 && errno == EINTR) errno = ETIMEDOUT;
    if (waits) note_wait(WAIT_SEMAPHORE, ns, result < 0 && errno == ETIMEDOUT);
    return result;
}

static long wait_for_events(long set, long events, long most, int ms, long mask, long mask_size) {
    note_waiting();
    struct timer *timer = set_timer(FOR_LOOP, (int64_t)ms * NS_PER_MS);
    long ready = ORIGINAL(syscall)(SYS_epoll_pwait, set, events, most, timer ? -1 : ms,
                                   (long)MASK_FOR(timer, mask), mask_size);
    if (has_expired(timer) && ready < 0 && errno == EINTR) ready = 0;
    note_wait(WAIT_EVENTS, (int64_t)ms * NS_PER_MS, ready == 0);
    return ready;
}

static __attribute__((noinline)) long observed(long number, long a, long b, long c, long d, long e,
                                               long f) {
    if (number == SYS_futex) return futex(a, b, c, d, e, f);
    if (number == SYS_close) settle(a);
    if (number == SYS_utimensat) return with_errno(set_times((struct place){a, (char *)b, d}, (void *)c));
    if (number == SYS_renameat2) return wrap_renameat2(a, (char *)b, c, (char *)d, e);
    if (number == SYS_epoll_pwait) return wait_for_events(a, b, c, d, e, f);
    long result = ORIGINAL(syscall)(number, a, b, c, d, e, f);
    if (number == SYS_statx && result == 0) adjust_statx((struct place){a, (char *)b, c}, (void *)e);
    if (number == SYS_newfstatat && result == 0) adjust_stat((struct place){a, (char *)b, d}, (void *)c);
    if (number == SYS_fstat && result == 0) adjust_stat((struct place){a, NULL, 0}, (void *)b);
    if (number == SYS_getdents64) adjust_entries(a, (char *)b, result);
    if (number == SYS_statfs || number == SYS_fstatfs) adjust_statfs(result, (void *)b);
    return result;
}

/// The last line must be a tail call, because a `vfork` through `syscall` returns twice.
long wrap_syscall(long number, long a, long b, long c, long d, long e, long f) {
    switch (number) {
    case SYS_getrandom:
        return getrandom((void *)a, b, c);
    case SYS_close:
    case SYS_epoll_pwait:
    case SYS_fstat:
    case SYS_fstatfs:
    case SYS_futex:
    case SYS_getdents64:
    case SYS_newfstatat:
    case SYS_renameat2:
    case SYS_statfs:
    case SYS_statx:
    case SYS_utimensat:
        if (shared_with(AGREED_FILES)) return observed(number, a, b, c, d, e, f);
    }
    return ORIGINAL(syscall)(number, a, b, c, d, e, f);
}
