// The size of the tables that have an entry for each descriptor.
#pragma once

/// Descriptors from here on are not followed.
enum { MAX_DESCRIPTORS = 65536 };
