// Finds the path of a descriptor and the parent of a path, and hashes relative paths.
#include "paths.h"

#include <fcntl.h>
#include <string.h>

#include "../common/system.h"

long path_of(int file, char *path, long size) {
    char link[32] = "/proc/self/fd/";
    char *end = link + strlen(link);
    for (int rest = file; rest >= 10; rest /= 10) end++;
    do *end-- = '0' + file % 10;
    while (file /= 10);
    long length = kernel(SYS_readlinkat, AT_FDCWD, (long)link, (long)path, size, 0, 0);
    if (length == size) return -ENAMETOOLONG;
    if (length >= 0) path[length] = 0;
    return length;
}

/// Returns the length of a path's directory part, including its last slash, or 0 if it has no such part.
static size_t parent_length(const char *path) {
    size_t length = strnlen(path, PATH_MAX);
    while (length && path[length - 1] == '/') length--;
    while (length && path[length - 1] != '/') length--;
    return length;
}

size_t parent_size(const char *path) { return parent_length(path) + sizeof "."; }

void parent_of(const char *path, char *parent) {
    size_t length = parent_length(path);
    memcpy(parent, path, length);
    memcpy(parent + length, ".", sizeof ".");
}

static int ends_name(char c) { return !c || c == '/'; }

uint64_t hash_relative(const char *origin, const char *path) {
    size_t common = 0;
    for (size_t i = 0;; i++) {
        if (ends_name(origin[i]) && ends_name(path[i])) common = i;
        if (origin[i] != path[i] || !path[i]) break;
    }
    // FNV-1a over the number of steps up and the remaining path, then SplitMix64's finalizer.
    const uint64_t prime = 0x100000001b3;
    uint64_t hash = 0xcbf29ce484222325;
    for (const char *c = origin + common; *c; c++)
        if (*c == '/' && c[1]) hash *= prime;
    for (const char *c = path + common; *c; c++)
        if (*c != '/' || c[1]) hash = (hash ^ (uint8_t)*c) * prime;
    hash = (hash ^ hash >> 30) * 0xbf58476d1ce4e5b9;
    hash = (hash ^ hash >> 27) * 0x94d049bb133111eb;
    return hash ^ hash >> 31;
}
