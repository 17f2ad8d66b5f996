// Makes each copy of OpenSSL in the process ask this library for every draw. OpenSSL's own generator mixes
// addresses and thread IDs into the kernel's bytes.
#include "openssl.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "../process/callers.h"
#include "../process/shared_page.h"
#include "../process/symbols.h"
#include "../random/getrandom.h"
#include "../random/streams.h"
#include "openssl_config.h"

static int succeed(void) { return 1; }

// ---- A copy that exports its functions ----

/// `RAND_METHOD`.
struct rand_method {
    void *seed;
    int (*bytes)(unsigned char *, int);
    void *cleanup, *add;
    int (*pseudo_bytes)(unsigned char *, int);
    int (*status)(void);
};

/// Sets the method only once for each copy of OpenSSL, so that the app can replace the method afterwards.
static void set_method(int (*set)(const struct rand_method *), const struct rand_method *method) {
    static void *copies[16];
    for (size_t i = 0; set && i < sizeof copies / sizeof *copies; i++) {
        void *seen = NULL;
        if (__atomic_compare_exchange_n(&copies[i], &seen, set, 0, __ATOMIC_SEQ_CST, __ATOMIC_SEQ_CST)) set(method);
        if (!seen || seen == set) return;
    }
}

void adopt_linked_openssl(void) {
    static const struct rand_method method = {NULL, RAND_bytes, NULL, NULL, RAND_bytes, succeed};
    set_method(find_anywhere(OPENSSL_SETTER), &method);
}

static int bytes(unsigned char *buffer, int length) {
    if (length > 0) draw_apart(shared(), buffer, length);
    return length >= 0;
}

void adopt_loaded_openssl(void *setter) {
    static const struct rand_method method = {NULL, bytes, NULL, NULL, bytes, succeed};
    set_method(setter, &method);
}

// ---- A copy that exports nothing loads this library as a provider. See provider-rand(7). ----

/// `OSSL_PARAM`, `OSSL_DISPATCH` and `OSSL_ALGORITHM`.
struct parameter {
    const char *key;
    unsigned type;
    void *data;
    size_t size, returned;
};
struct function {
    int number;
    void *address;
};
struct algorithm {
    const char *names, *properties;
    const struct function *functions;
    const char *description;
};

/// The generator has no state, but OpenSSL takes NULL for a failure.
static void *create(void) { return shared(); }

static int generate(void *page, void *buffer, size_t length) { return draw_apart(page, buffer, length), 1; }

static int describe(void *page, struct parameter *asked) {
    (void)page;
    enum { READY = 1, STRENGTH = 256, LONGEST_DRAW = 1 << 16 };
    for (; asked && asked->key; asked++) {
        uint64_t value = !strcmp(asked->key, "state")         ? READY
                         : !strcmp(asked->key, "strength")    ? STRENGTH
                         : !strcmp(asked->key, "max_request") ? LONGEST_DRAW
                                                              : 0;
        // x86-64 and arm64 are both little-endian, so a prefix of `value` is a smaller integer.
        if (value && asked->data && asked->size <= sizeof value) memcpy(asked->data, &value, asked->returned = asked->size);
    }
    return 1;
}

/// Provides the seed for a generator that the app creates with this generator as its parent.
static size_t lend_seed(void *page, void **seed, int bits, size_t least, size_t most) {
    size_t length = (size_t)bits / 8 > least ? (size_t)bits / 8 : least;
    if (length > most || !(*seed = malloc(length))) return 0;
    return generate(page, *seed, length), length;
}

static void take_seed(void *page, void *seed) { (void)page, free(seed); }

static const struct algorithm *offer(void *provider, int operation, int *no_cache) {
    (void)provider;
    enum { RAND = 5 };
    enum { NEW = 1, FREE, INSTANTIATE, UNINSTANTIATE, GENERATE, ENABLE_LOCKING = 8, GET = 15, SEED = 18, CLEAR_SEED };
    static const struct function generator[] = {
        {NEW, create},        {FREE, succeed},           {INSTANTIATE, succeed}, {UNINSTANTIATE, succeed},
        {GENERATE, generate}, {ENABLE_LOCKING, succeed}, {GET, describe},        {SEED, lend_seed},
        {CLEAR_SEED, take_seed}, {0}};
    static const struct algorithm algorithms[] = {{"CTR-DRBG", "provider=replica", generator, NULL}, {0}};
    *no_cache = 0;
    return operation == RAND ? algorithms : NULL;
}

PUBLIC int OSSL_provider_init(void *core, const void *offered, const struct function **functions, void **provider) {
    (void)core, (void)offered;
    enum { QUERY_OPERATION = 1027 };
    static const struct function ours[] = {{QUERY_OPERATION, offer}, {0}};
    *functions = ours;
    return (*provider = shared_with(ALL_OPENSSL)) != NULL;
}

/// Before version 3, OpenSSL has no providers and would reject the settings.
static int needs_provider(void *caller) {
    return !object_exports(caller, OPENSSL_SETTER) && object_has_text(caller, "OSSL_provider_init");
}

/// Returns a stream with the text of `file` and the provider's settings. Returns NULL, with `file` rewound, if
/// the text must stay unchanged.
static FILE *extended(FILE *file, const char *library) {
    enum { LONGEST_FILE = 1 << 18 };
    char *text = calloc(LONGEST_FILE + 1, 1);
    if (!text) return NULL;
    size_t length = file ? fread(text, 1, LONGEST_FILE, file) : 0;
    int is_whole = !file || (feof(file) && strlen(text) == length);
    FILE *stream = is_whole ? fmemopen(NULL, 2 * length + strlen(library) + OPENSSL_CONFIG_ADDED, "w+") : NULL;
    if (stream && !extend_openssl_config(stream, text, library)) fclose(stream), stream = NULL;
    if (stream || file) rewind(stream ?: file);
    free(text);
    return stream;
}

FILE *with_openssl_provider(FILE *file, const char *path, const char *mode, void *caller) {
    int error = errno;
    const char *name = file || error == ENOENT ? strrchr(path, '/') : NULL;
    if (!name || strcmp(name, "/openssl.cnf") || *mode != 'r' || !shared_with(ALL_OPENSSL)) return file;
    const char *library = own_path();
    FILE *stream = library && needs_provider(caller) ? extended(file, library) : NULL;
    if (stream && file) fclose(file);
    errno = error;
    return stream ?: file;
}
