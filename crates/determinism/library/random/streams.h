// Draws agreed random bytes from the key of the running request.
#pragma once
#include "../common/page.h"

/// Fills a buffer from the stream that is in force.
void draw(struct page *page, void *buffer, size_t length);

/// Returns a secret number that depends only on the key in force and the arguments. It takes no bytes from the
/// streams.
uint64_t derive(struct page *page, uint64_t subject, uint32_t count);

/// Makes the calling thread count as the main thread, so that it draws from the main stream during the app's
/// start.
void become_main_thread(void);

/// Behavior V8: like `draw`, for a library whose draws must not shift the app's, such as those for a TLS
/// connection.
void draw_apart(struct page *page, void *buffer, size_t length);

/// Returns true if this thread now draws from the side stream, which is for threads that do not work for the
/// request.
int uses_side_stream(struct page *page);

/// Returns true unless the calling thread is the main thread.
int is_secondary(void);
