// Gives Rust's hash maps the same keys, whichever thread of a pool reads a request. This applies from behavior
// V8 on.
#pragma once
#include "../common/page.h"

/// Records the bytes that a secondary thread has drawn with the flag GRND_INSECURE as Rust's hash keys.
/// Replaces them if that thread has read the running request.
void note_hash_seed(struct page *page, void *buffer, size_t length, void *caller);

/// Gives this thread the keys of the request that it has just read.
void renew_hash_seeds(struct page *page);
