// Behavior V8: in each request, Rust's hash maps get the same keys whichever thread creates them.
#pragma once
#include "page.h"

/// Takes a draw with the flag GRND_INSECURE. If Rust asks for a thread's keys, gives them and returns 1.
int seed_hash_maps(struct page *page, void *buffer, size_t length, void *caller);

/// Gives every thread the keys of the request in force, unless it has had them.
void renew_hash_seeds(struct page *page);
