// Draws agreed random bytes from the key of the running request.
#pragma once
#include "../common/page.h"

/// Fills a buffer from the stream that is in force.
void draw(struct page *page, void *buffer, size_t length);

/// A secret function of the key in force and the arguments. It takes nothing from the streams.
uint64_t derive(struct page *page, uint64_t subject, uint32_t count);

/// Gives this thread the main thread's stream until the first request.
void become_main_thread(void);

/// Behavior V8: `draw` for a library whose draws must not shift the app's, as those of a TLS connection would.
void draw_apart(struct page *page, void *buffer, size_t length);

/// Whether this thread draws from the side stream now.
int uses_side_stream(struct page *page);

/// Returns true unless the calling thread is the main thread.
int is_secondary(void);
