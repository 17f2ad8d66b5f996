// Records the waits and clock readings of a thread, to recognize a loop that waits for the wall clock.
#pragma once
#include "../common/page.h"
#include "wait_kind.h"

/// Records that this thread is about to wait.
void note_waiting(void);

/// Behavior V6: records the time until the deadline of the current wait, by the clock that the thread sees.
void note_deadline(int64_t ns);

/// What `note_deadline` has recorded for the current wait, or -1.
int64_t time_to_deadline(void);

/// Behavior V6: call this instead of `note_wait` after a wait for CPython's global interpreter lock.
void note_contention(void);

/// Records that this thread waited with a timeout of `ns`, negative for none, and whether it expired.
void note_wait(enum wait_kind kind, int64_t ns, int expired);

/// Records that this thread read another clock than the wall clock.
void note_other_clock(void);

/// Records that this thread reads the wall clock. Returns how far its clock has advanced, in ms.
int64_t note_reading(struct page *page);

/// How far this thread's clock has advanced, in ms.
int64_t advance(struct page *page);
