// Recognizes a database server's port in the app's environment.
#pragma once
#include <stdint.h>

/// Whether one of `variables` names both a kind of database and `port`, as in
/// `URL=postgres://host:6543/shop` or `DB_PORT=6543`. It only chooses the words of a report.
int names_database(char *const *variables, uint16_t port);
