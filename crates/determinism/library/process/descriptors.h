// Defines the size of the tables that have an entry for each descriptor.
#pragma once

/// The library keeps no state for descriptors with this number or a higher one.
enum { MAX_DESCRIPTORS = 65536 };
