// Behavior V2: files have the same device and inode numbers on every replica.
//
// Under V1 none of these functions has an effect. None changes `errno`.
#pragma once
#include <stdint.h>
#include <time.h>

/// The device of every file that has an agreed inode number.
enum { AGREED_MAJOR = 240, AGREED_MINOR = 0 };

/// A file, named as for `fstatat`. Without a path it is the open file `directory`.
struct place {
    int directory;
    const char *path;
    int flags;
};

/// The agreed number of a file with that access time on disk, or 0 if it keeps the kernel's.
uint64_t agreed_inode(struct place place, struct timespec accessed);

/// Numbers a file that the app has just created in the directory `parent`.
void number_new_file(struct place place, struct place parent);

/// The same from a secret of the caller's, so that it does not count among the files of its directory.
void number_new_file_by(struct place place, uint64_t secret);

/// Stores a file's present number, so that it no longer depends on the path.
void pin_inode(struct place place);

/// Keeps other threads from seeing a new file before it has its number. Returns a token, or 0.
int64_t lock_creation(void);
void unlock_creation(int64_t token);
