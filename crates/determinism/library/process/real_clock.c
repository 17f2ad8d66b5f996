// Reads the kernel's clocks through the C library's own `clock_gettime`.
#include "real_clock.h"

#include "../common/nanoseconds.h"
#include "symbols.h"

int64_t real_ns(clockid_t clock) {
    struct timespec now = {0};
    LOOK_UP("clock_gettime", clock_gettime)(clock, &now);
    return now.tv_sec * NS_PER_S + now.tv_nsec;
}
