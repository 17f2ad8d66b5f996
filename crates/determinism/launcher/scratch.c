// Empties the app's scratch directories, so that no start finds files of an earlier one.
#include "../library/common/emptying.h"
#include "launcher.h"

static void empty_or_fail(const char *path) {
    long error = empty_directory(path, &(struct spared){0});
    if (error)
        FAIL(EXIT_SETUP, "cannot empty ", path, ": ", error_text(error),
             ". It must be a writable directory for temporary files.");
}

void empty_scratch(char **options) {
    const char *scratch = variable("BYZANTINE_SCRATCH");
    if (scratch) empty_or_fail(scratch);
    for (; !strcmp(options[0], "--empty"); options += 2) empty_or_fail(options[1]);
}
