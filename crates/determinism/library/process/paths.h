// Provides operations on paths. None changes `errno`.
#pragma once
#include <limits.h>
#include <stddef.h>
#include <stdint.h>

/// Writes the path of an open file. Returns its length, or a negative error if it does not fit.
long path_of(int file, char *path, long size);

/// Writes the directory that contains `path`. `parent` needs `parent_size(path)` bytes.
void parent_of(const char *path, char *parent);
size_t parent_size(const char *path);

/// Returns a hash of `path` relative to the directory `origin`. Both are canonical absolute paths.
uint64_t hash_relative(const char *origin, const char *path);
