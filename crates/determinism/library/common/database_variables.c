// Recognizes a database server's port in the app's environment.
//
// This also runs on a goroutine's stack; see `launcher/agent/agent_go.c`.
#include "database_variables.h"

static const char KINDS[][10] = {"postgres", "pgport", "mysql",   "mariadb", "mongo",    "redis",  "valkey",
                                 "jdbc:",    "mssql",  "db_port", "db_url",  "database", "db_host"};

static int is_digit(char letter) { return letter >= '0' && letter <= '9'; }

/// Ignores the case of `text`.
static int starts_with(const char *text, const char *prefix) {
    for (; *prefix; text++, prefix++)
        if ((*text >= 'A' && *text <= 'Z' ? *text - 'A' + 'a' : *text) != *prefix) return 0;
    return 1;
}

static int starts_with_port(const char *text, uint16_t port) {
    uint32_t number = 0;
    for (; is_digit(*text) && number <= UINT16_MAX; text++) number = number * 10 + (*text - '0');
    return number == port;
}

int names_database(char *const *variables, uint16_t port) {
    for (; variables && *variables; variables++) {
        int has_kind = 0, has_port = 0;
        for (const char *at = *variables; *at; at++) {
            has_port |= (*at == ':' || *at == '=') && starts_with_port(at + 1, port);
            for (unsigned i = 0; i < sizeof KINDS / sizeof *KINDS; i++) has_kind |= starts_with(at, KINDS[i]);
        }
        if (has_kind && has_port) return 1;
    }
    return 0;
}
