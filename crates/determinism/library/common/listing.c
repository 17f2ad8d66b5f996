// Reads a directory without the C library.
#include "listing.h"

#include <stdint.h>
#include <string.h>

#include "system.h"

const char *next_entry(struct listing *listing) {
    enum { RECORD_LENGTH = 16, NAME = 19 }; // offsets in struct linux_dirent64
    for (;;) {
        if (listing->at >= listing->length) {
            listing->at = 0;
            listing->length =
                kernel(SYS_getdents64, listing->directory, (long)listing->buffer, sizeof listing->buffer, 0, 0, 0);
            if (listing->length <= 0) return NULL;
        }
        const char *record = listing->buffer + listing->at, *name = record + NAME;
        uint16_t length;
        memcpy(&length, record + RECORD_LENGTH, sizeof length);
        listing->at += length;
        if (strcmp(name, ".") && strcmp(name, "..")) return name;
    }
}
