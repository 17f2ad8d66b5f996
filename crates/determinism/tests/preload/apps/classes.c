// Property tests of the class file rewriter. Usage: classes SEED ROUNDS. With FUZZ, a libFuzzer target.
#include "../../../library/runtimes/class_file.c"
#include "app.h"

static const struct class_change change = {"next", "()J", "old", "replaced"};

/// Both buffers have their exact size, so that the sanitizer sees any access past them.
static uint8_t *rewritten(const uint8_t *bytes, size_t length, size_t room, size_t *written) {
    uint8_t *in = memcpy(malloc(length), bytes, length), *out = malloc(room);
    *written = rewrite_class(in, length, &change, out, room);
    CHECK(*written <= room);
    free(in);
    return out;
}

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t length) {
    size_t first, second;
    uint8_t *once = rewritten(bytes, length, length + 64, &first);
    uint8_t *twice = rewritten(once, first, first, &second);
    CHECK(second == first && !memcmp(once, twice, first));
    free(once), free(twice);
    return 0;
}

#ifndef FUZZ
static uint64_t state;

static uint64_t below(uint64_t bound) {
    state = state * 6364136223846793005 + 1442695040888963407;
    return (state >> 16) % bound;
}

/// A generated class, and what it must become.
static struct {
    uint8_t bytes[4096];
    size_t length;
} files[2];

enum { GIVEN = 1, EXPECTED = 2, BOTH = 3 };

static void add(int to, uint32_t number, int size) {
    for (int file = 0; file < 2; file++)
        for (int i = size - 1; i >= 0 && to >> file & 1; i--)
            files[file].bytes[files[file].length++] = number >> 8 * i;
}

static void add_noise(int to, int count) {
    while (count--) add(to, below(256), 1);
}

static void add_text(int to, const char *text) {
    add(to, TEXT, 1), add(to, strlen(text), 2);
    while (*text) add(to, *text++, 1);
}

static void add_members(int are_methods, unsigned first_text) {
    int count = below(6);
    add(BOTH, count, 2);
    while (count--) {
        unsigned name = first_text + below(3), descriptor = first_text + below(3), attributes = below(3);
        int to = are_methods && name == first_text && descriptor == first_text + 1 ? GIVEN : BOTH;
        add(to, STRICT | 1, 2), add(BOTH - to, NATIVE | 1, 2);
        add(BOTH, name, 2), add(BOTH, descriptor, 2);
        add(to, attributes, 2), add(BOTH - to, 0, 2);
        for (int length; attributes--; add_noise(to, length)) add(to, 1, 2), add(to, length = below(20), 4);
    }
}

static void generate(void) {
    enum { METHOD_HANDLE = 15 };
    unsigned longs = below(4), handles = below(4), interfaces = below(3), first_text = 1 + 2 * longs + handles;
    files[0].length = files[1].length = 0;
    add(BOTH, 0xcafebabe, 4), add_noise(BOTH, 4), add(BOTH, first_text + 4, 2);
    while (longs--) add(BOTH, LONG, 1), add_noise(BOTH, 8);
    while (handles--) add(BOTH, METHOD_HANDLE, 1), add_noise(BOTH, 3);
    add_text(BOTH, "next"), add_text(BOTH, "()J"), add_text(BOTH, "nextOld");
    add_text(GIVEN, "old"), add_text(EXPECTED, "replaced");
    add_noise(BOTH, 6), add(BOTH, interfaces, 2), add_noise(BOTH, 2 * interfaces);
    add_members(0, first_text), add_members(1, first_text);
    add(BOTH, 0, 2);
}

int main(int count, char **arguments) {
    CHECK(count == 3);
    state = strtoull(arguments[1], NULL, 10);
    for (long round = atol(arguments[2]); round > 0; round--) {
        generate();
        size_t written, length = files[0].length, wanted = files[1].length;
        uint8_t *out = rewritten(files[0].bytes, length, wanted, &written);
        CHECK(written == wanted && !memcmp(out, files[1].bytes, wanted));
        free(out), free(rewritten(files[0].bytes, length, below(wanted), &written));
        CHECK(!written);
        for (int i = below(4); i > 0; i--) files[0].bytes[below(length)] = below(256);
        LLVMFuzzerTestOneInput(files[0].bytes, below(2) ? length : below(length));
    }
    return 0;
}
#endif
