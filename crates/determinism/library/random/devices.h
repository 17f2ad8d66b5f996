// Serves reads of /dev/random and /dev/urandom from the agreed random bytes.
#pragma once
#include <stdio.h>

/// Whether reads of a descriptor are to be served from the agreed randomness.
int is_random_device(int file);

/// Records whether `file`, the result of opening `path`, is a random device, and returns `file`. Behavior V6:
/// if opening a random device has failed in a chroot, returns a descriptor of the device instead.
int note_device(int file, const char *path, int flags);

/// Behavior V6: record whether a descriptor is a random device. The first function is for a duplicated
/// descriptor, and the second for the inherited ones that a shell can redirect.
void note_unnamed_device(int file);
void note_inherited_devices(void);

/// Returns a stream of agreed bytes if the newly opened `stream` is on a random device. Otherwise returns
/// `stream`, which may be NULL.
FILE *agreed_stream(FILE *stream, const char *mode);
