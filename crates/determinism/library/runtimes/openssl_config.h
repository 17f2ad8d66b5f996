// Behavior V8: the configuration by which OpenSSL loads this library.
#pragma once
#include <stdio.h>

/// At most this much is added, beside the library's path and a name from the text.
enum { OPENSSL_CONFIG_ADDED = 512 };

/// Writes `text` with all its settings, and adds the provider at the path `library`. Returns 0 if the
/// text must stay as it is.
int extend_openssl_config(FILE *out, const char *text, const char *library);
