// Executes a command, with the agreed time and randomness even if it cannot use the library.
#include <fcntl.h>

#include "launcher.h"

static const char DEFAULT_PATH[] = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin";

/// The page, if this process belongs to an app of behavior V2 or later. An app of behavior V1 has
/// run without the launcher, and its replay must find what it found then.
static struct page *page_of_app(void) {
    const char *path = variable("BYZANTINE_PAGE");
    char *role = variable("BYZANTINE_START");
    if (!path || (role && *role == OUTSIDER)) return NULL;
    struct page *page = map_page(path);
    return page->behavior >= BEHAVIOR_V2 && joins_app(page, path, role) ? page : NULL;
}

/// Tells the library where the launcher is, for the programs that a script executes.
static void announce_launcher(void) {
    static const char name[] = "BYZANTINE_LAUNCHER=";
    static char entry[sizeof name + PATH_MAX];
    const char *page = variable("BYZANTINE_PAGE");
    if (!page || variable("BYZANTINE_LAUNCHER") || map_page(page)->behavior < BEHAVIOR_V2) return;
    memcpy(entry, name, sizeof name);
    if (SYSTEM(readlinkat, AT_FDCWD, "/proc/self/exe", entry + sizeof name - 1, PATH_MAX) <= 0) return;
    char **end = environment;
    while (*end) end++;
    *end = entry;
}

static _Noreturn void cannot_run(const char *name, long error) {
    FAIL(error == -ENOENT ? EXIT_NOT_FOUND : EXIT_NOT_EXECUTABLE, "cannot run `", name,
         "`: ", error_text(error), ". Check the app's command and PATH.");
}

void execute(const char *path, char **arguments, enum strictness strictness) {
    struct bytes file = map_executable(path);
    struct program program = inspect_program(file);
    struct page *page = program.kind == PROGRAM_OTHER ? NULL : page_of_app();
    const char *problem = page ? provide(file, &program, page) : NULL;
    // A static program may be an init or a shell, which needs neither time nor randomness.
    int is_fatal = problem && program.kind == PROGRAM_GO && strictness != LENIENT;
    if (is_fatal || (problem && strictness != STRICT_AND_QUIET))
        SAY(is_fatal ? "" : "warning: ", "cannot provide the agreed time and randomness to ", path,
            ": ", problem, ". " USE_HEADERS);
    if (is_fatal) quit(EXIT_SETUP);
    cannot_run(path, SYSTEM(execve, path, arguments, environment));
}

void launch(char **command, enum strictness strictness) {
    char path[PATH_MAX];
    const char *search = variable("PATH");
    long error = find_executable(command[0], search ? search : DEFAULT_PATH, path);
    if (error) cannot_run(command[0], error);
    announce_launcher();
    execute(path, command, strictness);
}

int check(const char *path) {
    struct bytes file = map_executable(path);
    struct program program = inspect_program(file);
    if (program.kind == PROGRAM_OTHER) return CHECK_NOT_NEEDED;
    const char *problem = provide(file, &program, NULL);
    if (problem) SYSTEM(write, 1, problem, strlen(problem));
    return problem ? CHECK_UNSUPPORTED : CHECK_SUPPORTED;
}
