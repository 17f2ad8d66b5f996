// Makes OpenSSL draw agreed random bytes, however a program has it.
#pragma once
#include <stdio.h>

/// The function by which a copy of OpenSSL takes another generator.
#define OPENSSL_SETTER "RAND_set_rand_method"

/// For the copy that the program was linked with, such as that in `node`. Call it before `main`.
void adopt_linked_openssl(void);

/// Behavior V8: for a copy that the program has loaded since. Takes its OPENSSL_SETTER.
void adopt_loaded_openssl(void *setter);

/// Behavior V8: for a copy that hides its functions, as in a Python wheel. Takes the result of `fopen`
/// for `caller`, and returns it, or a replacement if it is the configuration of such a copy.
FILE *with_openssl_provider(FILE *file, const char *path, const char *mode, void *caller);
