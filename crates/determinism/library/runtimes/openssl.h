// Makes OpenSSL draw agreed random bytes, whether a program is linked with it or loads it later.
#pragma once
#include <stdio.h>

/// The OpenSSL function that installs another generator.
#define OPENSSL_SETTER "RAND_set_rand_method"

/// Replaces the generator of the OpenSSL that the program was linked with, such as that in `node`. Call it
/// before `main`.
void adopt_linked_openssl(void);

/// Behavior V8: replaces the generator of an OpenSSL that the program has loaded later. `setter` is that copy's
/// OPENSSL_SETTER.
void adopt_loaded_openssl(void *setter);

/// Behavior V8: reaches an OpenSSL that hides its functions, as in a Python wheel. `file` is the result of
/// `fopen` for `caller`. If that is the configuration of such an OpenSSL, returns a stream that also loads this
/// library as a provider. Otherwise returns `file`.
FILE *with_openssl_provider(FILE *file, const char *path, const char *mode, void *caller);
