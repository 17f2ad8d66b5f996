// Examines the program or library that a call has come from.
#pragma once

/// Whether the constants of the program or library with the code at `caller` contain a text.
int object_has_text(void *caller, const char *text);

/// Whether that program or library exports a function.
int object_exports(void *caller, const char *name);

/// This thread's thread-local variables in that program or library, with their size, or NULL.
void *thread_storage(void *caller, unsigned long *size);
