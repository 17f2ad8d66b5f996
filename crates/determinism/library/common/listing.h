// Reads a directory without the C library.
#pragma once

/// The entries of an open directory, without `.` and `..`.
struct listing {
    long directory, length, at;
    _Alignas(8) char buffer[1024];
};
const char *next_entry(struct listing *listing);
