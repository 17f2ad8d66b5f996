// A property test and a fuzz target for OpenSSL's configuration. Usage: configurations SEED ROUNDS
#include "../../../library/runtimes/openssl_config.c"
#include "app.h"

/// The result, or NULL. It must fit the library's buffer, and have the whole text after its first line.
static char *extended(const char *text) {
    char *result;
    size_t length;
    FILE *out = open_memstream(&result, &length);
    int is_extended = extend_openssl_config(out, text, "");
    fclose(out);
    if (!is_extended) return free(result), NULL;
    CHECK(length < 2 * strlen(text) + OPENSSL_CONFIG_ADDED);
    CHECK(!strncmp(strchr(result, '\n') + 1, text, strlen(text)));
    return result;
}

#ifdef FUZZ
int LLVMFuzzerTestOneInput(const char *data, size_t size) {
    char *text = strndup(data, size);
    free(extended(text)), free(text);
    return 0;
}
#else
static const struct {
    const char *text, *section;
    int is_kept;
} LINES[] = {
    {""},
    {"[system]"},
    {"MinProtocol = TLSv1.3"},
    {"# openssl_conf = hidden, providers, random, .include"},
    {"openssl_conf=one", "\n[one]\nproviders"},
    {" \topenssl_conf = two.2 # comment", "\n[two.2]\nproviders"},
    {"openssl_conf = three\r", "\n[three]\nproviders"},
    {"openssl_conf", NULL, 1},
    {"openssl_conf =", NULL, 1},
    {"openssl_conf = $ENV::NAME", NULL, 1},
    {"default::openssl_conf = one", NULL, 1},
    {"providers = fips", NULL, 1},
    {"random = mine", NULL, 1},
    {".include /etc/ssl/fips.cnf", NULL, 1},
};

int main(int count, char **arguments) {
    CHECK(count == 3);
    srandom(atol(arguments[1]));
    for (long round = atol(arguments[2]); round > 0; round--) {
        char lines[512] = "";
        const char *section = "\n[replica_modules]\nproviders";
        int is_kept = 0;
        for (int left = random() % 5; left > 0; left--) {
            __auto_type line = &LINES[random() % (sizeof LINES / sizeof *LINES)];
            strcat(strcat(lines, line->text), left > 1 || random() % 2 ? "\n" : "");
            section = line->section ?: section, is_kept |= line->is_kept;
        }
        // At its exact size, so that the sanitizer sees a read past its end.
        char *text = strdup(lines), *result = extended(text);
        CHECK(is_kept ? !result : result && strstr(result, section));
        free(text), free(result);
    }
    return 0;
}
#endif
