// Defines the table of the paths that the app could not write because `byz run` has made them read-only.
//
// The table is the file `PAGE.refused`, which `crates/host/src/app/refusals.rs` creates and reads.
#pragma once

/// Maps the table for the page at `path`. Without the table, nothing is recorded.
void watch_refused_writes(const char *path);

/// Call after a change to `path`, which may be relative to `directory`, has failed with `error`.
void note_failed_write(int error, int directory, const char *path);
