// Executes a command, with the agreed time and randomness even if it cannot use the library.
#include <fcntl.h>

#include "../library/common/idle.h"
#include "../library/common/outbound.h"
#include "launcher.h"

static const char DEFAULT_PATH[] = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin";

/// The page, if this process belongs to an app of behavior V2 or later. An app of behavior V1 has
/// run without the launcher, and its replay must find what it found then.
static struct page *page_of_app(void) {
    const char *path = variable("BYZANTINE_PAGE");
    char *role = variable("BYZANTINE_START");
    if (!path || (role && *role == OUTSIDER)) return NULL;
    struct page *page = map_page(path);
    return HAS(page->behavior, LAUNCHER) && joins_app(page, path, role) ? page : NULL;
}

/// Tells the library where the launcher is, for the programs that a script executes.
static void announce_launcher(void) {
    static const char name[] = "BYZANTINE_LAUNCHER=";
    static char entry[sizeof name + PATH_MAX];
    const char *page = variable("BYZANTINE_PAGE");
    if (!page || variable("BYZANTINE_LAUNCHER") || !HAS(map_page(page)->behavior, LAUNCHER)) return;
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

/// Leaves a warning in the file `PAGE.warning` for the sidecar's status, and prints it.
static void warn(const char *what, const char *path, const char *why, enum strictness strictness) {
    static char text[PATH_MAX + 512], record[PATH_MAX];
    JOIN(text, "cannot provide the agreed ", what, " to ", path, ": ", why, ". " USE_HEADERS);
    if (strictness != STRICT_AND_QUIET) SAY("warning: ", text);
    if (!JOIN(record, variable("BYZANTINE_PAGE"), ".warning")) return;
    long file = SYSTEM(openat, AT_FDCWD, record, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0666);
    if (file < 0) return;
    SYSTEM(write, file, text, strlen(text));
    SYSTEM(close, file);
}

void execute(const char *path, char **arguments, enum strictness strictness) {
    struct bytes file = map_executable(path);
    struct program program = inspect_program(file);
    struct page *page = program.kind == PROGRAM_OTHER ? NULL : page_of_app();
    if (page) begin_agreed_timing(variable("BYZANTINE_PAGE"), variable(TIMING_VARIABLE));
    if (page && program.kind != PROGRAM_GO) watch_outbound(page, variable("BYZANTINE_PAGE"), &environment), note_reached();
    const char *problem = page ? provide(file, &program, page, page->behavior) : NULL;
    // A static program may be an init or a shell, which needs neither time nor randomness.
    if (problem && program.kind == PROGRAM_GO && strictness != LENIENT)
        FAIL(EXIT_SETUP, "cannot provide the agreed time and randomness to ", path, ": ", problem,
             ". " USE_HEADERS);
    if (problem) warn("time and randomness", path, problem, strictness);
    // This is no reason to refuse: a program that does not use what is missing works.
    const char *missing = page && !problem ? shortfall(file, &program) : NULL;
    if (missing) warn("randomness", path, missing, strictness);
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

int check(const char *path, int behavior) {
    struct bytes file = map_executable(path);
    struct program program = inspect_program(file);
    if (program.kind == PROGRAM_OTHER) return CHECK_NOT_NEEDED;
    const char *problem = provide(file, &program, NULL, behavior);
    if (problem) SYSTEM(write, 1, problem, strlen(problem));
    return problem ? CHECK_UNSUPPORTED : CHECK_SUPPORTED;
}
