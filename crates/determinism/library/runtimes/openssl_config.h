// Builds the configuration that makes OpenSSL load this library as a provider, from behavior V8 on.
#pragma once
#include <stdio.h>

/// The most bytes that are added, apart from the library's path and one section name from the text.
enum { OPENSSL_CONFIG_ADDED = 512 };

/// Writes `text` with all its settings, and adds the provider at the path `library`. Returns 0 if the
/// text must stay as it is.
int extend_openssl_config(FILE *out, const char *text, const char *library);
