// Adds this library to OpenSSL's configuration as a provider, in memory. See config(5).
#include "openssl_config.h"

#include <string.h>

static const char SETTING[] = "openssl_conf", OWN_SECTION[] = "replica_modules";

/// The question mark lets a copy that cannot load providers keep its generator. Providers are sorted by
/// name, so an app that asks for a CTR-DRBG itself gets the one of `default`.
static const char EXTENDED[] = "%s = %s\n%s\n\n"
                               "[%.*s]\nproviders = replica_providers\nrandom = replica_random\n"
                               "[replica_random]\nproperties = ?provider=replica\n"
                               "[replica_providers]\ndefault = replica_default\nreplica = replica_provider\n"
                               "[replica_default]\nactivate = 1\n"
                               "[replica_provider]\nactivate = 1\nsoft_load = 1\nmodule = '%s'\n";

static int mentions(const char *line, size_t length, const char *word) {
    return memmem(line, length, word, strlen(word)) != NULL;
}

/// The name in a line `openssl_conf = NAME`, or NULL for any other form.
static const char *named_section(const char *line, size_t line_length, int *length) {
    const char *at = line + strspn(line, " \t");
    if (strncmp(at, SETTING, sizeof SETTING - 1)) return NULL;
    at += sizeof SETTING - 1;
    if (*(at += strspn(at, " \t")) != '=') return NULL;
    const char *name = at + 1 + strspn(at + 1, " \t");
    *length = strspn(name, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_.");
    return *length && name + *length + strspn(name + *length, " \t\r") == line + line_length ? name : NULL;
}

int extend_openssl_config(FILE *out, const char *text, const char *library) {
    const char *section = OWN_SECTION;
    int length = sizeof OWN_SECTION - 1;
    for (const char *line = text; *line; line += strcspn(line, "\n"), line += *line != 0) {
        size_t used = strcspn(line, "#\n");
        // A configuration that chooses the providers or the generator, as for FIPS, or includes other files,
        // stays unchanged.
        if (mentions(line, used, "providers") || mentions(line, used, "random") || mentions(line, used, ".include")) return 0;
        if (mentions(line, used, SETTING) && !(section = named_section(line, used, &length))) return 0;
    }
    // The added `openssl_conf` comes first, so that a setting in the file overrides it.
    return fprintf(out, EXTENDED, SETTING, OWN_SECTION, text, length, section, library) > 0;
}
