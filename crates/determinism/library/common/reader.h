// Keeps a reader from using the sockets and named pipes of the main process. A read-only mount blocks neither.
//
// The record is the file `PAGE.reader`, which only a reader has. The sidecar writes the first field, and the
// reader the others. `src/reader.rs` has the same offsets.
#pragma once
#include <stddef.h>
#include <stdint.h>
#include <sys/socket.h>

enum { OWN_SOCKETS = 256, FOREIGN_BYTES = 120 };

struct reader {
    uint64_t blocks; // 0: the use of a foreign socket or pipe is recorded, but allowed

    _Atomic uint64_t own_count;
    _Atomic uint64_t own[OWN_SOCKETS]; // the sockets that the reader's processes have bound
    _Atomic uint64_t foreign_length;   // the length of `foreign`; 0 until that is completely written
    _Atomic uint64_t foreign_count;
    uint8_t foreign[FOREIGN_BYTES]; // the first foreign socket or named pipe, as a socket address
};

_Static_assert(offsetof(struct reader, foreign_length) == 2064 && sizeof(struct reader) == 2200,
               "src/reader.rs differs");

/// Maps the record of the page at `path`. Without one, the functions below allow everything.
void watch_reader(const char *path);

/// Call after `bind` and `listen`. Allows the reader's processes to connect to this socket.
void note_own_socket(int file);

/// Call before connecting or sending to an address. Returns 0, or the negative error that the call must fail
/// with.
long admit_destination(int file, const void *address, uint32_t length);

/// Like `admit_destination`, for the address in a message.
long admit_message(int file, const struct msghdr *message);

/// Like `admit_destination`, before a file is opened. Only a named pipe on a read-only mount is foreign.
long admit_path(int directory, const char *path);
