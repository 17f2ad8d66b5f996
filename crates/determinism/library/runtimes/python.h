#pragma once
#include "../common/page.h"

/// Makes the addresses of objects agree, if this program is CPython. Call it before `main`.
void place_python_objects(void);

/// Behavior V6: whether a condition variable is that of the global interpreter lock.
int is_python_lock(const void *condition);
