// Tells Unix sockets apart.
#pragma once
#include <stddef.h>
#include <stdint.h>
#include <sys/socket.h>
#include <sys/un.h>

enum { PATH_AT = offsetof(struct sockaddr_un, sun_path) };

/// Adds a value to a hash. The result is never small.
static inline uint64_t mix(uint64_t hash, uint64_t value) { return ((hash ^ value) * 0x100000001b3) | 1ULL << 63; }

/// Returns true for the address of a Unix socket that has a name.
static inline int is_unix(const struct sockaddr_un *address, uint32_t length) {
    return address && length > PATH_AT && length <= sizeof(struct sockaddr_storage) && address->sun_family == AF_UNIX;
}

/// A hash of the socket's path or abstract name.
uint64_t identify_name(const struct sockaddr_un *address, uint32_t length);

/// Identifies a socket file by its inode, because it can have several paths, and an abstract socket by its name.
/// Returns 0 if the path leads to no socket.
uint64_t identify_unix(const struct sockaddr_un *address, uint32_t length);

/// Whether the machine looks up names or takes log messages at this path.
int is_system_socket(const char *path);

/// Whether the socket with this identity is in `directory`, and not behind a link or a mount there.
int is_socket_in(const char *directory, const char *path, uint64_t socket);
