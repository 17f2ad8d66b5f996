// Behavior V3: makes .NET handle every request on the same thread.
//
// `Random.Shared` and the IDs of activities come from a generator in each thread. The pool would pick
// another thread on each replica, and replace threads when it is idle. It still adds one for each
// thread that blocks on a task.
#include <string.h>

#include "runtimes.h"

#define POOL "System.Threading.ThreadPool."

static const char *const settings[][2] = {
    {POOL "MinThreads", "1"},
    {POOL "HillClimbing.Disable", "true"},
    {POOL "DisableStarvationDetection", "true"},
    {POOL "ThreadsToKeepAlive", "1"},
};
enum { SETTINGS = sizeof settings / sizeof *settings };

typedef int initializer(const char *program, const char *domain, int count, const char **keys,
                        const char **values, void **host, unsigned *domain_id);

static initializer *original;

/// Starts .NET with `settings` added. A setting in the app's own `runtimeconfig.json` takes precedence.
static int initialize(const char *program, const char *domain, int count, const char **keys,
                      const char **values, void **host, unsigned *domain_id) {
    const char *all_keys[count + SETTINGS], *all_values[count + SETTINGS];
    int total = count;
    for (int i = 0; i < count; i++) all_keys[i] = keys[i], all_values[i] = values[i];
    for (int setting = 0; setting < SETTINGS; setting++) {
        int is_given = 0;
        for (int i = 0; i < count; i++) is_given |= !strcmp(keys[i], settings[setting][0]);
        if (!is_given) all_keys[total] = settings[setting][0], all_values[total++] = settings[setting][1];
    }
    return original(program, domain, total, all_keys, all_values, host, domain_id);
}

void *adapt_dotnet(void *found) {
    original = found;
    return initialize;
}
