// Replaces `execve`, `execv` and `execvp`. From behavior V2 on, they start a Go or static program through the
// launcher, if BYZANTINE_LAUNCHER names one, so that a program behind an entrypoint script is covered too.
#include <stdlib.h>
#include <string.h>

#include "../common/executable.h"
#include "../common/system.h"
#include "../process/shared_page.h"
#include "../process/symbols.h"
#include "spawn.h"

/// The arguments are copied on the stack. A longer command is executed directly.
enum { MAX_ARGUMENTS = 4096 };

extern char **environ;

/// Executes the program through the launcher. Returns only if the program does not need the launcher, or that
/// cannot be executed.
static void try_launcher(const char *path, char *const *arguments, char *const *variables) {
    char *launcher = shared_with(LAUNCHER) ? getenv("BYZANTINE_LAUNCHER") : NULL;
    if (!launcher || !path || !arguments || !strcmp(path, launcher)) return;
    size_t count = 0;
    while (arguments[count]) count++;
    struct bytes file = map_executable(path);
    enum program_kind kind = inspect_program(file).kind;
    unmap_executable(file);
    if (kind == PROGRAM_OTHER || !count || count > MAX_ARGUMENTS) return;
    const char *command[count + 4];
    command[0] = launcher, command[1] = "--exec", command[2] = path;
    memcpy(command + 3, arguments, (count + 1) * sizeof *arguments);
    kernel(SYS_execve, (long)launcher, (long)command, (long)variables, 0, 0, 0);
}

WRAP(int, execve, const char *path, char *const *arguments, char *const *variables) {
    check_reach(variables);
    try_launcher(path, arguments, variables);
    return ORIGINAL(execve)(path, arguments, variables);
}

WRAP(int, execv, const char *path, char *const *arguments) {
    check_reach(environ);
    try_launcher(path, arguments, environ);
    return ORIGINAL(execv)(path, arguments);
}

WRAP(int, execvp, const char *name, char *const *arguments) {
    check_reach(environ);
    char path[PATH_MAX];
    const char *search = getenv("PATH");
    if (shared_with(LAUNCHER) && name && !find_executable(name, search ? search : "/bin:/usr/bin", path))
        try_launcher(path, arguments, environ);
    return ORIGINAL(execvp)(name, arguments);
}
