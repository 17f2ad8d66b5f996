// Behavior V8: Rust's hash maps get the same keys whichever thread of a pool reads a request.
#pragma once
#include "../common/page.h"

/// Takes the bytes that a secondary thread has drawn with the flag GRND_INSECURE, and may replace them.
void note_hash_seed(struct page *page, void *buffer, size_t length, void *caller);

/// Gives this thread the keys of the request that it has just read.
void renew_hash_seeds(struct page *page);
