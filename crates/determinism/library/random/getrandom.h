// The replacement of OpenSSL's `RAND_bytes`, for the code that hands it to a runtime.
#pragma once

int RAND_bytes(unsigned char *buffer, int length);
