// Notices the files that CPython writes during its start while it has a second thread.
#pragma once

/// Maps the record beside the page at `path`, if there is one. Only CPython calls it.
void watch_threaded_start(const char *path);

/// A descriptor was opened for writing.
void note_start_file(int file);

/// The process serves or exits, so its start is over.
void end_threaded_start(void);
