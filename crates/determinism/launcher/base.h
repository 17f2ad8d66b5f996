// What the launcher has in place of a C library. It uses the system's headers for constants only.
#pragma once
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include "../library/common/listing.h"
#include "../library/common/system.h"

#define HIDDEN __attribute__((visibility("hidden")))

/// Exit codes of the launcher itself. The last two are those of a shell.
enum { EXIT_USAGE = 2, EXIT_SETUP = 78, EXIT_NOT_EXECUTABLE = 126, EXIT_NOT_FOUND = 127 };

#define USE_HEADERS                                                                                \
    "Alternatively, take the time and randomness from the request headers Byzantine-Time and " \
    "Byzantine-Seed, and set determinism to Own."

/// Adjusts the pointers that the compiler has put into the data, for which a static program has no loader.
void relocate(void);

/// The environment, with room for one more variable.
extern HIDDEN char **environment;

/// The value of a variable, or NULL.
char *variable(const char *name);

/// What follows `prefix` in `text`, or NULL if `text` does not start with it.
const char *after(const char *text, const char *prefix);

/// Concatenates strings into an array. Returns 0 if they were truncated.
#define JOIN(array, ...) join(array, sizeof(array), (const char *[]){__VA_ARGS__, NULL})
int join(char *out, size_t size, const char *const *parts);

enum { DIGITS = 21 };
const char *decimal(char buffer[DIGITS], uint64_t number);
uint64_t parse_decimal(const char *text);

/// The text for the result of a failed system call.
const char *error_text(long result);

/// Writes one line to standard error.
#define SAY(...) say((const char *[]){"byz-launch: ", __VA_ARGS__, NULL})
void say(const char *const *parts);

#define FAIL(code, ...) (SAY(__VA_ARGS__), quit(code))
_Noreturn void quit(int code);

int64_t monotonic_ms(void);

/// Sets the blocked signals, and returns the previous set. Signal n is bit n - 1.
uint64_t block_signals(uint64_t set);

int run(char **arguments);
