// Behavior V3: runtimes whose generators the C library's functions do not reach.
#pragma once

/// Each takes the function that starts the runtime, and returns one to be called in its place.
void *adapt_java(void *create);
void *adapt_dotnet(void *initialize);
