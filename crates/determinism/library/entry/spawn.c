// Checks that each program that the app starts can load the library and open the page.
//
// A program finds both by the paths in its environment. A chroot, another user or a cleared environment can
// take them away, and the program then has the real clock and randomness.
#include "spawn.h"

#include <fcntl.h>
#include <stdarg.h>
#include <string.h>
#include <unistd.h>

#include "../common/system.h"
#include "../process/shared_page.h"
#include "../process/symbols.h"

/// The path of this library. It is found at the start, because finding it takes the loader's lock.
static const char *library;

__attribute__((constructor)) static void find_library(void) { library = own_path(); }

static const char *value_of(char *const *variables, const char *prefix) {
    for (; variables && *variables; variables++)
        if (!strncmp(*variables, prefix, strlen(prefix))) return *variables + strlen(prefix);
    return "";
}

static int can_access(const char *path, int how) {
    return !kernel(SYS_faccessat, AT_FDCWD, (long)path, how, 0, 0, 0);
}

void check_reach(char *const *variables) {
    struct page *page = library ? shared_with(DRIFT_CAUSES) : NULL;
    if (!page) return;
    int is_loaded = strstr(value_of(variables, "LD_PRELOAD="), library) && can_access(library, R_OK);
    if (!is_loaded || !can_access(value_of(variables, "BYZANTINE_PAGE="), R_OK | W_OK))
        note_drift(page, DRIFT_UNLOADED);
}

// ---- The ways to start a program that exec.c does not see ----

WRAP(int, system, const char *command) { return check_reach(environ), ORIGINAL(system)(command); }

WRAP(void *, popen, const char *command, const char *mode) {
    return check_reach(environ), ORIGINAL(popen)(command, mode);
}

#define SPAWNS(name)                                                                                   \
    WRAP(int, name, void *id, char *path, void *actions, void *options, void *arguments, char **variables) { \
        check_reach(variables);                                                                        \
        return ORIGINAL(name)(id, path, actions, options, arguments, variables);                       \
    }
SPAWNS(posix_spawn)
SPAWNS(posix_spawnp)

/// Defines an `exec` function with variable arguments. It collects them in the array `arguments`, and evaluates
/// `call`.
#define LISTED(name, has_variables, call)                                   \
    WRAP(int, name, const char *path, char *first, ...) {                   \
        va_list rest;                                                       \
        size_t count = 0;                                                   \
        va_start(rest, first);                                              \
        for (char *one = first; one; one = va_arg(rest, char *)) count++;   \
        va_end(rest);                                                       \
        char *arguments[count + 1];                                         \
        arguments[0] = first;                                               \
        va_start(rest, first);                                              \
        for (size_t i = 1; i <= count; i++) arguments[i] = va_arg(rest, char *); \
        char **variables = has_variables ? va_arg(rest, char **) : environ; \
        va_end(rest);                                                       \
        check_reach(variables);                                             \
        return call;                                                        \
    }
LISTED(execl, 0, LOOK_UP("execv", execv)(path, arguments))
LISTED(execlp, 0, LOOK_UP("execvp", execvp)(path, arguments))
LISTED(execle, 1, LOOK_UP("execve", execve)(path, arguments, variables))
