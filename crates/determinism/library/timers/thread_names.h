// Recognizes, by their names, the threads that run none of the app's code.
#pragma once
#include <string.h>

#include "../common/agenda.h"

enum thread_role {
    APP_THREAD,
    /// The app's threads may be waiting for it, as for a garbage collector.
    HELPER_THREAD,
    /// It works beside the app, as a compiler does.
    BACKGROUND_THREAD,
    WATCHER_THREAD,
};

static inline enum thread_role role_of_thread(const char *name) {
    static const struct {
        char start[16];
        enum thread_role role;
    } roles[] = {
        {"V8Worker", HELPER_THREAD},
        {"node-V8Worker", HELPER_THREAD},
        {"VM Thread", HELPER_THREAD},
        {"GC Thread#", HELPER_THREAD},
        {"ZDriver", HELPER_THREAD},
        {"ZWorker", HELPER_THREAD},
        {"Shenandoah ", HELPER_THREAD},
        {"C1 Compiler", BACKGROUND_THREAD},
        {"C2 Compiler", BACKGROUND_THREAD},
        {"JVMCI", BACKGROUND_THREAD},
        {"G1 ", BACKGROUND_THREAD},
        {"ZDirector", BACKGROUND_THREAD},
        {"ZStat", BACKGROUND_THREAD},
        {"ZUncommitter", BACKGROUND_THREAD},
        {"VM Periodic", BACKGROUND_THREAD},
        {"Monitor Deflat", BACKGROUND_THREAD},
        {"Service Thread", BACKGROUND_THREAD},
        {"byz-idle", WATCHER_THREAD},
        {TIMER_WATCHER, WATCHER_THREAD},
    };
    for (size_t i = 0; i < sizeof roles / sizeof *roles; i++)
        if (!strncmp(name, roles[i].start, strlen(roles[i].start))) return roles[i].role;
    return APP_THREAD;
}
