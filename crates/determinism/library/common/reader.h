// Keeps a reader from the sockets and named pipes of the main process. A read-only mount stops neither.
//
// The record is the file `PAGE.reader`, which only a reader has. The sidecar writes the first field, and
// the reader the others; `src/reader.rs` knows the same offsets.
#pragma once
#include <stddef.h>
#include <stdint.h>
#include <sys/socket.h>

enum { OWN_SOCKETS = 256, FOREIGN_BYTES = 120 };

struct reader {
    uint64_t blocks; // 0: what is foreign is only recorded

    _Atomic uint64_t own_count;
    _Atomic uint64_t own[OWN_SOCKETS]; // the sockets that its processes have bound
    _Atomic uint64_t foreign_length;   // of the first foreign address; 0 until that is complete
    _Atomic uint64_t foreign_count;
    uint8_t foreign[FOREIGN_BYTES]; // a socket address, also for a named pipe
};

_Static_assert(offsetof(struct reader, foreign_length) == 2064 && sizeof(struct reader) == 2200,
               "src/reader.rs differs");

/// Maps the record of the page at `path`. Without one, the functions below allow everything.
void watch_reader(const char *path);

/// After `bind` and `listen`: the reader's processes may connect to this socket.
void note_own_socket(int file);

/// Before a connection or a message to this address: returns 0, or the error that it must fail with.
long admit_destination(int file, const void *address, uint32_t length);

/// The same for the address of a message.
long admit_message(int file, const struct msghdr *message);

/// The same before a file is opened.
long admit_path(int directory, const char *path);
