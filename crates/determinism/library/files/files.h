// Declares what the replaced file functions share. From behavior V2 on, whatever the app writes is stamped: it
// gets the agreed time as its modification time, on disk.
//
// In behavior V1 none of these functions has an effect. None changes `errno`.
#pragma once
#include <stdio.h>
#include <sys/stat.h>

#include "inodes.h"

// ---- file_times.c ----

/// Stores the agreed time in `out`. Returns 0 if files keep the real time.
int file_time(struct timespec *out);

/// Gives the agreed time to an open file, to a path, or to the directory that contains a path.
void stamp_file(int file);
void stamp_path(int directory, const char *path, int flags);
void stamp_parent(int directory, const char *path);

/// Watches a new descriptor for writes, if it is a regular file that is open for writing. `stream` may be NULL.
void watch(int file, FILE *stream);
void watch_inherited(void);

/// Stops watching a descriptor.
void unwatch(int file);

/// Flushes a watched stream that is about to be closed, and stamps its file if that was written. Returns 0, or
/// the error of the flush.
int release_stream(FILE *stream);

/// Stamps one watched file, or all of them, if written by any means since the last check.
void settle(int file);
void settle_all(void);

/// Like `settle`, for the watched file with this inode. Returns true if the call has stamped the file.
int settle_inode(dev_t device, ino_t inode);

// ---- open.c ----

/// Gives a newly created file an inode number and the agreed time, and watches it. Does nothing if `file` is
/// negative. Returns `file`.
int created_file(int file, const char *path);

// ---- directories.c ----

/// Gives a new directory, pipe or symbolic link an inode number and the agreed time, if `result` is 0. Returns
/// `result`.
int created_entry(int result, int directory, const char *path);

// ---- write_log.c ----

/// Records the path of a descriptor that was opened for writing, if `byz run` asks for that.
void log_write(int file);

// ---- stat.c, readdir.c and statfs.c ----

/// Puts the agreed times and numbers in the result of a `stat` or `statx`.
void adjust_stat(struct place place, struct stat *about);
void adjust_statx(struct place place, void *about);

/// Puts the agreed numbers in the result of `getdents64` or `statfs`. `adjust_statfs` returns `result`.
void adjust_entries(int directory, char *entries, long length);
int adjust_statfs(int result, void *about);

// ---- write.c ----

/// Like `utimensat`, but leaves the access time unchanged, since that stores the file's inode number.
long set_times(struct place place, const struct timespec *times);
