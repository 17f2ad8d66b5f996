// Looks up the host names that this process has resolved.
#pragma once
#include <stdint.h>

/// The name that was last resolved to the host of a socket address, or an empty string.
const char *name_of(const void *address, uint32_t length);
