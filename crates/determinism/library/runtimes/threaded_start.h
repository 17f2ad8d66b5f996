// Notices the files that CPython writes during its start while it has a second thread.
#pragma once

/// Maps `PAGE.threaded` for the page at `path`, if that file exists. Call it only in CPython.
void watch_threaded_start(const char *path);

/// Records that a descriptor was opened for writing.
void note_start_file(int file);

/// Reports the files that have changed, if there was a second thread. Call it when the process accepts a
/// connection or exits, which ends its start.
void end_threaded_start(void);
