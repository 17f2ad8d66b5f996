// A statically linked entrypoint, which cannot load the library: `launcher MODE APP`.
#include <sched.h>
#include <sys/mount.h>
#include <sys/wait.h>

#include "app.h"

static pid_t spawn(const char *app, const char *argument) {
    pid_t child = fork();
    if (!child) execl(app, app, argument, NULL), _exit(1);
    return child;
}

/// Starts a helper that runs as long as the app, and then the app.
static void run_two(const char *app) {
    int input[2], output[2];
    char line[100];
    CHECK(!pipe(input) && !pipe(output));
    if (!fork()) {
        dup2(input[0], 0), dup2(output[1], 1), close(input[1]);
        execl(app, app, NULL);
    }
    CHECK(read(output[0], line, sizeof line) > 0);
    waitpid(spawn(app, NULL), NULL, 0);
}

enum { READY = 20, HOOKED = 21 };

static void run_init(const char *app) {
    char byte = 0;
    CHECK(write(READY, &byte, 1) == 1 && read(HOOKED, &byte, 1) == 1);
    waitpid(spawn(app, NULL), NULL, 0);
}

/// Acts as a container runtime whose hook starts before the container's init has started the app.
static void run_container(const char *launcher, const char *app) {
    int mounted[2], hooked[2];
    char byte = 0;
    CHECK(!pipe(mounted) && !pipe(hooked) && !unshare(CLONE_NEWUSER | CLONE_NEWPID | CLONE_NEWNS));
    pid_t init = fork();
    if (!init) {
        CHECK(!mount("proc", "/proc", "proc", MS_NOSUID | MS_NODEV | MS_NOEXEC, NULL));
        dup2(mounted[1], READY), dup2(hooked[0], HOOKED);
        execl(launcher, launcher, "init", app, NULL), _exit(1);
    }
    close(mounted[1]);
    CHECK(read(mounted[0], &byte, 1) == 1);
    waitpid(spawn(app, "once"), NULL, 0);
    CHECK(write(hooked[1], &byte, 1) == 1);
    waitpid(init, NULL, 0);
}

int main(int count, char **arguments) {
    CHECK(count == 3);
    if (is(arguments[1], "container")) run_container(arguments[0], arguments[2]);
    else if (is(arguments[1], "init")) run_init(arguments[2]);
    else run_two(arguments[2]);
    return 0;
}
