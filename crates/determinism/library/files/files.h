// Behavior V2: what the app writes gets the agreed time as its modification time, on disk.
//
// Under V1 none of these functions has an effect. None changes `errno`.
#pragma once
#include <stdio.h>
#include <sys/stat.h>

#include "inodes.h"

/// The agreed time as a time for files. Returns 0 where files keep the real time.
int file_time(struct timespec *out);

/// Gives the agreed time to an open file, to a path, or to the directory that contains a path.
void stamp_file(int file);
void stamp_path(int directory, const char *path, int flags);
void stamp_parent(int directory, const char *path);

/// Numbers, stamps and follows a file that was just created for writing, unless `file` is negative.
int created_file(int file, const char *path);

/// Numbers and stamps another kind of new entry, if `result` is 0. Returns `result`.
int created_entry(int result, int directory, const char *path);

/// Follows a new descriptor if it is a regular file open for writing. `stream` may be NULL.
void watch(int file, FILE *stream);
void watch_inherited(void);

/// Records the path of a descriptor that was opened for writing, if `byz run` asks for that.
void log_write(int file);

/// Stops following a descriptor.
void unwatch(int file);

/// Flushes and settles a stream that is about to be closed. Returns 0, or the error of the flush.
int release_stream(FILE *stream);

/// Stamps followed files that were written since the last look, by whatever means.
void settle(int file);
void settle_all(void);

/// The same for the file with that inode. Returns whether it is followed and has the agreed time now.
int settle_inode(dev_t device, ino_t inode);

/// Puts the agreed times and numbers in the result of a `stat` or `statx`.
void adjust_stat(struct place place, struct stat *about);
void adjust_statx(struct place place, void *about);

/// The same for the results of `getdents64` and `statfs`. The latter returns `result`.
void adjust_entries(int directory, char *entries, long length);
int adjust_statfs(int result, void *about);

/// `utimensat` that leaves the access time alone, since it holds the file's number.
long set_times(struct place place, const struct timespec *times);
