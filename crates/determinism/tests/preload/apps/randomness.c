// Temporary names, the kernel's random files, and what a program does in a chroot.
#include <errno.h>
#include <fcntl.h>
#include <sched.h>
#include <spawn.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/wait.h>

#include "app.h"

// ---- Temporary names ----

static int make_file(const char *how, char *path) {
    if (is(how, "mkstemp")) return mkstemp(path);
    if (is(how, "mkostemp")) return mkostemp(path, O_WRONLY | O_CLOEXEC);
    if (is(how, "mkstemps")) return mkstemps(strcat(path, ".txt"), 4);
    CHECK(is(how, "mkostemps"));
    return mkostemps(strcat(path, ".txt"), 4, O_CLOEXEC);
}

static const char *make_temporary(const char *how, char *path) {
    struct stat about;
    if (is(how, "mktemp")) return *mktemp(path) ? path : NULL;
    if (is(how, "tmpnam")) return tmpnam(NULL);
    if (is(how, "tempnam")) return tempnam(".", "pre");
    if (is(how, "mkdtemp")) {
        if (!mkdtemp(path)) return NULL;
        CHECK(!stat(path, &about) && about.st_mode == (S_IFDIR | 0700));
        return path;
    }
    int file = make_file(how, path);
    if (file < 0) return NULL;
    CHECK(!fstat(file, &about) && about.st_mode == (S_IFREG | 0600));
    CHECK((fcntl(file, F_GETFL) & O_ACCMODE) == O_RDWR && fcntl(file, F_GETFD) == (how[2] == 'o'));
    CHECK(write(file, "x", 1) == 1 && !close(file));
    return path;
}

void show_temporary(const char *how, const char *template) {
    char path[300];
    const char *made = make_temporary(how, strcpy(path, template));
    if (made) printf("%s", made);
    else printf("error %d", errno);
}

// ---- Random files ----

static int open_device(const char *how) {
    if (is(how, "relative")) return openat(open("/dev", O_RDONLY), "urandom", O_RDONLY);
    if (is(how, "fileno")) return fileno(fopen("/dev/urandom", "r"));
    int file = open("/dev/urandom", O_RDONLY);
    if (is(how, "dup")) return dup(file);
    if (!is(how, "high")) return file;
    struct rlimit limit;
    CHECK(!getrlimit(RLIMIT_NOFILE, &limit));
    limit.rlim_cur = limit.rlim_max;
    CHECK(!setrlimit(RLIMIT_NOFILE, &limit));
    return dup2(file, 1024);
}

/// Prints 16 bytes, or the process ID, as a program does that cannot read them.
void show_device(const char *how) {
    uint64_t words[2];
    int has_read;
    if (is(how, "fopen") || is(how, "fdopen")) {
        FILE *stream = is(how, "fopen") ? fopen("/dev/urandom", "r") : fdopen(open_device(how), "r");
        int file = stream ? fileno(stream) : -1;
        has_read = stream && fread(words, sizeof words, 1, stream) && !fclose(stream);
        CHECK(fcntl(file, F_GETFD) < 0);
    } else has_read = read(open_device(how), words, sizeof words) == sizeof words;
    if (has_read) printf("%016lx%016lx", words[0], words[1]);
    else printf("process %d", getpid());
}

// ---- A chroot, and other programs ----

void enter_jail(const char *path) {
    CHECK(!chroot(path) || (!unshare(CLONE_NEWUSER) && !chroot(path)));
    CHECK(!chdir("/"));
}

/// Returns in a child, which takes over the input.
void continue_in_child(void) {
    if (fork()) _exit(wait(NULL) < 0);
}

void close_descriptors(void) {
    for (int file = 3; file < 1024; file++) close(file);
}

/// Prints the exit status of a shell that is to exit with 7.
void start_shell(const char *how) {
    char *arguments[] = {"sh", "-c", "exit ${STATUS-7}", NULL}, *own[] = {"STATUS=8", NULL};
    int status;
    pid_t child;
    if (is(how, "system")) status = system(arguments[2]);
    else if (is(how, "popen")) status = pclose(popen(arguments[2], "r"));
    else {
        if (is(how, "spawn-cleared")) CHECK(!posix_spawn(&child, "/bin/sh", NULL, NULL, arguments, own));
        else if (!(child = vfork())) {
            if (is(how, "execv")) execv("/bin/sh", arguments);
            if (is(how, "execlp")) execlp("sh", "sh", "-c", arguments[2], NULL);
            if (is(how, "execle-cleared")) execle("/bin/sh", "sh", "-c", arguments[2], NULL, own);
            if (is(how, "execve-cleared")) execve("/bin/sh", arguments, own);
            _exit(127);
        }
        CHECK(waitpid(child, &status, 0) == child);
    }
    printf("%d", WEXITSTATUS(status));
}
