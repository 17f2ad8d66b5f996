// Declares the replacement of OpenSSL's `RAND_bytes`, for the code that passes it to a runtime.
#pragma once

int RAND_bytes(unsigned char *buffer, int length);
