// Behavior V3: runtimes whose generators the C library's functions do not reach.
#pragma once
#include <stddef.h>

/// Each takes the function that starts the runtime, and returns one to be called in its place.
void *adapt_java(void *create);
void *adapt_dotnet(void *initialize);

// ---- random/streams.c ----

int RAND_bytes(unsigned char *buffer, int length);

/// Gives this thread the main thread's stream until the first request.
void become_main_thread(void);

struct page;

/// Behavior V8: `draw` for a library whose draws must not shift the app's, as those of a TLS connection would.
void draw_apart(struct page *page, void *buffer, size_t length);

/// Whether this thread draws from the side stream now.
int uses_side_stream(struct page *page);
