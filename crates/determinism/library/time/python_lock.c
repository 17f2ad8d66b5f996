// Recognizes CPython's global interpreter lock by its address.
#include "python_lock.h"

#include "../process/shared_page.h"
#include "../process/symbols.h"

/// CPython's `_PyRuntime`, which contains the global interpreter lock. Python's other locks are allocated
/// elsewhere.
static const char *runtime;
static unsigned long runtime_size;

int is_python_lock(const void *condition) { return (uintptr_t)condition - (uintptr_t)runtime < runtime_size; }

void find_python_lock(void) {
    if (shared_with(AGREED_MONOTONIC)) runtime = find_variable("_PyRuntime", &runtime_size);
}
