// Starts each part of the library when a program is loaded.
#include <stdlib.h>

#include "../common/idle.h"
#include "../files/files.h"
#include "../legacy/durations.h"
#include "../process/shared_page.h"
#include "../process/symbols.h"
#include "../random/devices.h"
#include "../runtimes/openssl.h"
#include "../runtimes/python.h"
#include "../time/monotonic.h"
#include "../time/python_lock.h"
#include "../timers/timers.h"

/// Runs before `main`. build.rs sets its place among the library's other constructors.
__attribute__((constructor)) static void start(void) {
    resolve_all();
    if (!shared()) return;
    if (shared_with(AGREED_TIMING) && begin_agreed_timing(getenv("BYZANTINE_PAGE"), getenv(TIMING_VARIABLE))) {
        if (shared_with(AGREED_MONOTONIC)) agree_on_monotonic(shared());
        else agree_on_durations();
    }
    // Bun and Deno have some of Node's symbols, but wait without the C library.
    if (find_anywhere("_ZN4node5StartEiPPc")) agree_on_timers(NODE);
    if (find_anywhere("Py_IsInitialized")) agree_on_timers(PYTHON);
    watch_inherited();
    note_inherited_devices();
    find_python_lock();
    place_python_objects();
    adopt_linked_openssl();
}
