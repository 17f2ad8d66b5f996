// Finds a command and executes it.
#include <fcntl.h>
#include <linux/limits.h>
#include <sys/stat.h>
#include <unistd.h>

#include "launcher.h"

static long check_executable(const char *path) {
    struct stat about;
    long result = SYSTEM(newfstatat, AT_FDCWD, path, &about, 0);
    if (result < 0) return result;
    return S_ISREG(about.st_mode) ? SYSTEM(faccessat, AT_FDCWD, path, X_OK) : -EACCES;
}

/// Searches PATH as a shell does. Returns 0 or an error.
static long find_program(const char *name, char path[PATH_MAX]) {
    if (strchr(name, '/'))
        return join(path, PATH_MAX, (const char *[]){name, NULL}) ? 0 : -ENAMETOOLONG;
    const char *rest = variable("PATH");
    if (!rest) rest = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin";
    long error = -ENOENT;
    for (; *name; rest++) {
        size_t length = 0;
        while (rest[length] && rest[length] != ':') length++;
        if (length + strlen(name) + 2 <= PATH_MAX) {
            memcpy(path, rest, length);
            join(path + length, PATH_MAX - length, (const char *[]){length ? "/" : "", name, NULL});
            long result = check_executable(path);
            if (!result) return 0;
            if (result == -EACCES) error = result;
        }
        rest += length;
        if (!*rest) break;
    }
    return error;
}

void launch(char **command, int is_repeat) {
    (void)is_repeat;
    char path[PATH_MAX];
    long error = find_program(command[0], path);
    if (!error) error = SYSTEM(execve, path, command, environment);
    FAIL(error == -ENOENT ? EXIT_NOT_FOUND : EXIT_NOT_EXECUTABLE, "cannot run `", command[0],
         "`: ", error_text(error), ". Check the app's command and PATH.");
}
