// Behavior V3: makes the generators of the JVM draw from the request.
//
// They keep state across requests, belong to one thread, or start from the monotonic clock. So the
// library is also a JVMTI agent, which replaces a few methods as their classes load. The JNI and
// JVMTI specifications fix the positions in the function tables, so no JDK is needed to build this.
#include <limits.h>
#include <stdlib.h>
#include <string.h>

#include "../process/shared_page.h"
#include "../process/symbols.h"
#include "../random/streams.h"
#include "../timers/timers.h"
#include "class_file.h"
#include "runtimes.h"

/// A JavaVM, JNIEnv or jvmtiEnv.
typedef void *const *const *interface;
#define CALL(type, object, position, ...) \
    ((type (*)(interface, ...))(*(object))[position])(object, __VA_ARGS__)

enum { VM_GET_ENV = 6 };
enum { JNI_ARRAY_LENGTH = 171, JNI_NEW_BYTES = 176, JNI_SET_BYTES = 208 };
enum { JVMTI_SET_EVENT_MODE = 1, JVMTI_ALLOCATE = 45, JVMTI_DEALLOCATE = 46, JVMTI_SET_CALLBACKS = 121 };

// ---- The replacements ----

/// A random number that distinguishes the JVMs of one app.
static uint64_t process;

enum source { FOR_SEED, FOR_THREAD_LOCAL, SOURCES };

/// Returns the next number for a generator. Libraries use these generators freely, so each has its own stream,
/// which shifts no other. The algorithm is SplitMix64, as in the JDK, with a secret seed.
static int64_t next_number(enum source source) {
    enum { COUNT_BITS = 40 };
    static _Atomic uint64_t counters[2 * SOURCES];
    static __thread __attribute__((tls_model("initial-exec"))) struct {
        uint64_t request, stream, start;
    } cached;
    struct page *page = shared();
    uint64_t request = request_of(page), stream = 2 * source + uses_side_stream(page);
    if (cached.request != request || cached.stream != stream)
        cached = (__typeof__(cached)){request, stream, derive(page, process | 1ULL << 63, stream)};
    uint64_t number = cached.start + count_from(&counters[stream], request, COUNT_BITS) * 0x9e3779b97f4a7c15;
    number = (number ^ number >> 30) * 0xbf58476d1ce4e5b9;
    number = (number ^ number >> 27) * 0x94d049bb133111eb;
    return number ^ number >> 31;
}

PUBLIC int64_t Java_java_util_Random_seedUniquifier(void) { return next_number(FOR_SEED); }
PUBLIC int64_t Java_jdk_internal_util_random_RandomSupport_initialSeed(void) { return next_number(FOR_SEED); }
PUBLIC int64_t Java_java_util_concurrent_ThreadLocalRandom_nextSeed(void) {
    return next_number(FOR_THREAD_LOCAL);
}

static void fill(interface java, void *generator, void *array) {
    (void)generator;
    int8_t bytes[1024];
    int length = array ? CALL(int, java, JNI_ARRAY_LENGTH, array) : 0;
    for (int done = 0, part; done < length; done += part) {
        part = length - done < (int)sizeof bytes ? length - done : (int)sizeof bytes;
        draw(shared(), bytes, part);
        CALL(void, java, JNI_SET_BYTES, array, done, part, bytes);
    }
}

#define FILLS(class)                                                                              \
    PUBLIC void Java_sun_security_provider_##class##_engineNextBytes___3B(interface, void *, void *) \
        __attribute__((alias("fill")));
FILLS(NativePRNG)
FILLS(NativePRNG_00024Blocking)
FILLS(NativePRNG_00024NonBlocking)

/// The original returns a digest of the free memory, the network adapters and the temporary files, which seeds
/// `SHA1PRNG` and `DRBG`.
PUBLIC void *Java_sun_security_provider_SeedGenerator_getSystemEntropy(interface java) {
    enum { DIGEST = 20 };
    void *array = CALL(void *, java, JNI_NEW_BYTES, DIGEST);
    fill(java, NULL, array);
    return array;
}

// ---- The agent ----

#define AGREED_CLOCK "nanoTime", "currentTimeMillis"

static const struct {
    const char *name;
    struct class_change change;
} classes[] = {
    {"java/util/Random", {"seedUniquifier", "()J", AGREED_CLOCK}},
    {"java/util/SplittableRandom", {NULL, NULL, AGREED_CLOCK}},
    {"java/util/concurrent/ThreadLocalRandom", {"nextSeed", "()J", NULL, NULL}},
    {"jdk/internal/util/random/RandomSupport", {"initialSeed", "()J", NULL, NULL}},
    {"sun/security/provider/NativePRNG", {"engineNextBytes", "([B)V", NULL, NULL}},
    {"sun/security/provider/NativePRNG$Blocking", {"engineNextBytes", "([B)V", NULL, NULL}},
    {"sun/security/provider/NativePRNG$NonBlocking", {"engineNextBytes", "([B)V", NULL, NULL}},
    {"sun/security/provider/SeedGenerator", {"getSystemEntropy", "()[B", NULL, NULL}},
};

static void on_class_file(interface tool, interface java, void *redefined, void *loader, const char *name,
                          void *domain, int length, const uint8_t *bytes, int *new_length,
                          uint8_t **new_bytes) {
    enum { GROWTH = 64 };
    (void)java, (void)redefined, (void)domain;
    for (size_t i = 0; name && !loader && i < sizeof classes / sizeof *classes; i++) {
        uint8_t *out;
        int64_t room = (int64_t)length + GROWTH;
        if (strcmp(name, classes[i].name) || CALL(int, tool, JVMTI_ALLOCATE, room, &out)) continue;
        size_t written = rewrite_class(bytes, length, &classes[i].change, out, room);
        if (written) *new_length = written, *new_bytes = out;
        else CALL(int, tool, JVMTI_DEALLOCATE, out);
    }
}

PUBLIC int Agent_OnLoad(interface machine) {
    enum { JVMTI_1_0 = 0x30010000, FIRST_EVENT = 50, CLASS_FILE_LOAD_HOOK = 54, ENABLE = 1 };
    void *callbacks[] = {[CLASS_FILE_LOAD_HOOK - FIRST_EVENT] = on_class_file};
    struct page *page = shared_with(RUNTIME_GENERATORS);
    interface tool;
    if (!page || CALL(int, machine, VM_GET_ENV, &tool, JVMTI_1_0)) return 0;
    draw(page, &process, sizeof process);
    CALL(int, tool, JVMTI_SET_CALLBACKS, callbacks, (int)sizeof callbacks);
    CALL(int, tool, JVMTI_SET_EVENT_MODE, ENABLE, CLASS_FILE_LOAD_HOOK, NULL);
    return 0;
}

// ---- The start of the JVM ----

struct option {
    const char *text;
    void *extra;
};

/// `JavaVMInitArgs`.
struct arguments {
    int version, count;
    struct option *options;
    uint8_t ignores_unknown;
};

static int (*original)(void *, void *, struct arguments *);

enum { OPTION_BYTES = PATH_MAX + 32 };

static int join(char out[OPTION_BYTES], const char *option, const char *path) {
    if (!path || *path != '/' || strlen(path) >= PATH_MAX) return 0;
    strcat(strcpy(out, option), path);
    return 1;
}

/// The JVM ignores TMPDIR. In /tmp, the random names of one start would collide with those of the
/// previous start and of the other replicas. A directory that the user has set stays.
static int add_temporary_directory(char out[OPTION_BYTES]) {
    const char *given = getenv("JAVA_TOOL_OPTIONS");
    return !(given && strstr(given, "-Djava.io.tmpdir=")) && join(out, "-Djava.io.tmpdir=", getenv("TMPDIR"));
}

static int create(void *machine, void *java, struct arguments *given) {
    static char agent[OPTION_BYTES], temporary[OPTION_BYTES];
    struct option options[given->count + 3];
    struct arguments all = {given->version, 0, options, given->ignores_unknown};
    // In this option, an equals sign would end the path.
    if (join(agent, "-agentpath:", own_path()) && !strchr(agent, '='))
        options[all.count++] = (struct option){agent, NULL};
    if (add_temporary_directory(temporary)) options[all.count++] = (struct option){temporary, NULL};
    // The JVM would keep its counters in a file in /tmp that is named after the process ID, which is the same
    // on all replicas.
    options[all.count++] = (struct option){"-XX:+PerfDisableSharedMem", NULL};
    for (int i = 0; i < given->count; i++) options[all.count++] = given->options[i];
    // `main` runs on the thread that creates the JVM, which is not the process's first.
    become_main_thread();
    agree_on_timers(JAVA);
    return original(machine, java, &all);
}

void *adapt_java(void *found) {
    original = found;
    return create;
}
