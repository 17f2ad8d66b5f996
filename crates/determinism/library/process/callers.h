// Examines the program or library that a call has come from.
#pragma once

/// Returns true if the read-only data of the program or library that contains the address `caller` has `text`.
int object_has_text(void *caller, const char *text);

/// Returns true if the program or library that contains `caller` exports the function `name`.
int object_exports(void *caller, const char *name);

/// Returns this thread's thread-local storage in the program or library that contains `caller`, and stores its
/// size. Returns NULL if there is none.
void *thread_storage(void *caller, unsigned long *size);
