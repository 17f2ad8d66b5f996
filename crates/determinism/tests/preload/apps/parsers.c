// Property tests of the library's parsers. Usage: parsers SEED ROUNDS
//
// The sources are included, so that their static functions can read generated /proc files.
#include "../../../library/common/system.h"
#include "app.h"

static char content[4096];
static size_t content_length, position, piece;

/// Every file has `content`, and a read returns at most `piece` bytes.
static long generated(long number, long a, long b, long c, long d, long e, long f) {
    if (number == SYS_openat) position = 0;
    if (number != SYS_read) return 3;
    size_t length = content_length - position;
    if (length > (size_t)c) length = c;
    if (length > piece) length = piece;
    memcpy((void *)b, content + position, length);
    position += length;
    return length;
}

#define kernel generated
#include "../../../library/common/database_variables.c"
#include "../../../library/common/owner.c"
#include "../../../library/process/paths.c"

static uint64_t state;

static uint64_t below(uint64_t bound) {
    state = state * 6364136223846793005 + 1442695040888963407;
    return (state >> 16) % bound;
}

/// Allocated at its exact size, so that the sanitizer sees a read past its end.
static char *text_of(const char *alphabet, size_t most) {
    size_t length = below(most + 1);
    char *text = calloc(length + 1, 1);
    while (length--) text[length] = alphabet[below(strlen(alphabet))];
    return text;
}

static void process_status(void) {
    uint64_t id = below(1 << 22), parent = below(1 << 22), started = below(1ULL << 47);
    char letter = "RSZ"[below(3)];
    content_length = sprintf(content, "%lu (%s) %c", id, text_of(") (Z9\n\xff", 64), letter);
    for (int field = 4; field <= 52; field++)
        content_length += sprintf(content + content_length, " %lu",
                                  field == 4 ? parent : field == 22 ? started : 0);
    piece = sizeof content;
    struct process found;
    CHECK(inspect(below(1ULL << 48) << below(17), &found));
    CHECK(found.identity.id == id && found.identity.started == started && found.parent == parent);
    CHECK(found.is_ending == (letter == 'Z'));
    // Corrupt, truncated and overlong files must only be read within bounds.
    size_t length = below(2) ? below(content_length) : 1000 + below(50);
    for (; content_length < length; content_length++) content[content_length] = ") 9"[below(3)];
    content_length = length;
    for (int i = below(5); i > 0 && length; i--) content[below(length)] = ") 9\0"[below(4)];
    inspect(id, &found);
}

static void process_environment(void) {
    static const char *names[] = {"BYZANTINE_PAGE=", "XBYZANTINE_PAGE=", "BYZANTINE_PAG", "A=", ""};
    char *path = text_of("/a", 3);
    int expected = 0;
    content_length = 0;
    for (int i = below(8); i > 0; i--) {
        size_t name = below(5);
        char *value = text_of("/a", below(4) ? 3 : 400);
        expected |= !name && is(value, path);
        content_length += sprintf(content + content_length, "%s%s", names[name], value) + 1;
    }
    piece = 1 + below(below(2) ? 20 : 2000);
    CHECK(names_page(1, path) == expected);
}

static void parents(void) {
    char *path = text_of("/a.", below(100) ? 8 : PATH_MAX + 100), *parent = malloc(parent_size(path));
    parent_of(path, parent);
    size_t length = strlen(parent) - 1;
    CHECK(!strncmp(parent, path, length) && is(parent + length, "."));
    CHECK(!length || parent[length - 1] == '/');
    const char *rest = path + length + strcspn(path + length, "/");
    CHECK(strlen(path) >= PATH_MAX || !rest[strspn(rest, "/")]);
    free(path), free(parent);
}

static char *canonical_path(void) {
    char path[32] = "";
    for (int i = below(4); i > 0; i--) strcat(strcat(path, "/a"), text_of("ab", 1));
    return strdup(*path ? path : "/");
}

static uint64_t hash_under(const char *root, const char *origin, const char *path) {
    char *from, *to;
    CHECK(asprintf(&from, "%s%s", root, origin[1] ? origin : "") > 0);
    CHECK(asprintf(&to, "%s%s", root, path[1] ? path : "") > 0);
    return hash_relative(from, to);
}

static void relative_paths(void) {
    char *origin = canonical_path(), *one = canonical_path(), *other = canonical_path();
    CHECK((hash_relative(origin, one) == hash_relative(origin, other)) == is(one, other));
    CHECK(hash_under("/replica-0", origin, one) == hash_relative(origin, one));
}

static void database_variables(void) {
    uint16_t port = 1 + below(UINT16_MAX);
    char *noise = text_of("=:09rR_", 24), *url;
    CHECK(asprintf(&url, "%sReDiS://%s:%u/%s", noise, noise, port, noise) > 0);
    CHECK(!names_database((char *[]){noise, "DB_PORT=", NULL}, port));
    CHECK(names_database((char *[]){noise, url, NULL}, port));
    free(noise), free(url);
}

int main(int count, char **arguments) {
    CHECK(count == 3);
    state = strtoull(arguments[1], NULL, 10);
    for (long round = atol(arguments[2]); round > 0; round--)
        process_status(), process_environment(), parents(), relative_paths(), database_variables();
    return 0;
}
