// Replaces `dlsym`, to adapt the functions that a program looks up in a library that it has loaded itself. This
// applies from behavior V3 on.
#include <dlfcn.h>
#include <string.h>

#include "../process/shared_page.h"
#include "../process/symbols.h"
#include "../random/getrandom.h"
#include "openssl.h"
#include "runtimes.h"

static void *adapt_openssl(void *original) {
    (void)original;
    return RAND_bytes;
}

static const struct replacement {
    const char *name;
    void *(*adapt)(void *original);
} replacements[] = {
    {"JNI_CreateJavaVM", adapt_java},
    {"coreclr_initialize", adapt_dotnet},
    {"RAND_bytes", adapt_openssl},
};

static const struct replacement *replacement_of(const char *name) {
    for (size_t i = 0; i < sizeof replacements / sizeof *replacements; i++)
        if (!strcmp(name, replacements[i].name)) return shared_with(RUNTIME_GENERATORS) ? &replacements[i] : NULL;
    return NULL;
}

/// Replaces the generator of any OpenSSL in `library`. A runtime calls `dlsym` on each extension that it loads,
/// before the extension runs.
static void notice_openssl(void *(*look_up)(void *, const char *), void *library) {
    void *setter = look_up(library, OPENSSL_SETTER);
    if (setter) adopt_loaded_openssl(setter);
    else LOOK_UP("dlerror", dlerror)();
}

/// A lookup without a replacement must stay a tail call, because the C library looks at the caller's address.
WRAP(void *, dlsym, void *library, const char *name) {
    __auto_type original = ORIGINAL(dlsym);
    if (!original) return NULL;
    int is_named = library != RTLD_DEFAULT && library != RTLD_NEXT;
    if (is_named && shared_with(ALL_OPENSSL)) notice_openssl(original, library);
    const struct replacement *replacement = is_named ? replacement_of(name) : NULL;
    if (!replacement) return original(library, name);
    void *found = original(library, name);
    return found ? replacement->adapt(found) : NULL;
}
