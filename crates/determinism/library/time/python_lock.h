// Recognizes CPython's global interpreter lock. A wait for that lock must not move a clock.
#pragma once

/// Finds the lock, if this program is CPython. Call it before `main`.
void find_python_lock(void);

/// Behavior V6: whether a condition variable is that of the global interpreter lock.
int is_python_lock(const void *condition);
