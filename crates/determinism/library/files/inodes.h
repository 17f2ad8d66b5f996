// Gives files the same device and inode numbers on every replica, from behavior V2 on.
//
// In behavior V1 none of these functions has an effect. None changes `errno`.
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

/// Returns the agreed inode number of a file whose access time on disk is `accessed`, or 0 if the file keeps
/// the kernel's number.
uint64_t agreed_inode(struct place place, struct timespec accessed);

/// Numbers a file that the app has just created in the directory `parent`.
void number_new_file(struct place place, struct place parent);

/// Like `number_new_file`, but derives the number from `secret`, so that the file does not count among those
/// created in its directory.
void number_new_file_by(struct place place, uint64_t secret);

/// Stores a file's present number, so that it no longer depends on the path.
void pin_inode(struct place place);

/// Takes the lock that keeps other threads from seeing a new file before it has its number. Returns the token
/// for `unlock_creation`, or 0 if files are not numbered.
int64_t lock_creation(void);
void unlock_creation(int64_t token);
