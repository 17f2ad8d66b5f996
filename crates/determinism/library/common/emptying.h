// Empties a directory for temporary files.
#pragma once
#include <stdint.h>

/// What stays, besides mount points. With all zeros, nothing does.
struct spared {
    int64_t from, until;    // the directory's own entries that changed in this period, in ns of the real clock
    uint64_t device, inode; // one directory, which is emptied but not removed
};

/// Returns 0, also if there is no such directory, or a negative error. It never follows a symbolic link below
/// `path`, never enters a mount point, and refuses the root directory.
long empty_directory(const char *path, const struct spared *spared);
