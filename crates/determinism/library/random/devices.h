// /dev/random and /dev/urandom.
#pragma once
#include <stdio.h>

/// Whether reads of a descriptor are to be served from the agreed randomness.
int is_random_device(int file);

/// Looks at the result of opening this path, and returns it. Behavior V6: in a chroot without the
/// device, returns a descriptor of it in place of the failure.
int note_device(int file, const char *path, int flags);

/// Behavior V6: looks at a duplicated descriptor, and at those that a shell can redirect.
void note_unnamed_device(int file);
void note_inherited_devices(void);

/// Returns a new stream, or replaces it if it is on a random device. `stream` may be NULL.
FILE *agreed_stream(FILE *stream, const char *mode);
