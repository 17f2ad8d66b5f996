// Gives CPython's objects the same addresses on every replica.
#pragma once

/// Makes the addresses of objects agree, if this program is CPython. Call it before `main`.
void place_python_objects(void);
