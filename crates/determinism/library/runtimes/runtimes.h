// Adapts the JVM and .NET, whose generators do not draw through the C library. This applies from behavior V3
// on.
#pragma once

/// Each takes the function that starts the runtime, and returns one to be called in its place.
void *adapt_java(void *create);
void *adapt_dotnet(void *initialize);
