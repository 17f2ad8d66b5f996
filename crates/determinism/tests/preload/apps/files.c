// The ways in which programs write files, and in which they ask for their times.
#include <errno.h>
#include <fcntl.h>
#include <sys/mman.h>
#include <sys/sendfile.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/uio.h>

#include "app.h"

/// These stay open from one command to the next.
static int kept = -1;
static FILE *kept_stream;

static int create(const char *path) { return open(path, O_RDWR | O_CREAT | O_TRUNC, 0644); }

static void copy(int to) { CHECK(sendfile(to, open("/proc/self/exe", O_RDONLY), NULL, 100) == 100); }

static void write_through_map(int file) {
    CHECK(!ftruncate(file, 4096));
    char *bytes = mmap(NULL, 4096, PROT_WRITE, MAP_SHARED, file, 0);
    bytes[0] = 1;
    CHECK(!munmap(bytes, 4096) && !close(file));
}

static int write_descriptor(const char *how, const char *path) {
    int file, other;
    if (is(how, "empty")) CHECK(!close(open(path, O_RDONLY | O_CREAT, 0644)));
    else if (is(how, "write")) CHECK(write(file = create(path), "x", 1) == 1 && !close(file));
    else if (is(how, "pwritev")) CHECK(pwritev(create(path), &(struct iovec){"x", 1}, 1, 0) == 1);
    else if (is(how, "copy")) copy(file = creat(path, 0644)), fchmod(file, 0600), close(file);
    else if (is(how, "raw-close")) copy(file = create(path)), syscall(SYS_close, file);
    else if (is(how, "dup")) other = dup(file = create(path)), close(file), copy(other), close(other);
    else if (is(how, "map")) write_through_map(create(path));
    else if (is(how, "keep")) kept = create(path);
    else if (is(how, "kept")) copy(kept);
    else if (is(how, "nothing")) CHECK(!close(open(path, O_RDWR | O_CREAT, 0644)));
    else if (is(how, "preserve")) {
        struct timespec old = {1000000000, 123456789};
        copy(file = create(path));
        CHECK(!futimens(file, (struct timespec[]){old, old}) && !close(file));
    } else return 0;
    return 1;
}

static int write_stream(const char *how, const char *path) {
    FILE *stream;
    if (is(how, "stdio")) CHECK(fputs("x", stream = fopen(path, "w")) >= 0 && !fclose(stream));
    else if (is(how, "append")) CHECK(fputs("x", stream = fopen(path, "a")) >= 0 && !fclose(stream));
    else if (is(how, "unclosed")) CHECK(fputs("x", fopen(path, "w")) >= 0);
    else if (is(how, "keep-stream")) setbuf(kept_stream = fopen(path, "w"), NULL);
    else if (is(how, "kept-stream")) CHECK(fputs("x", kept_stream) >= 0);
    else if (is(how, "print")) printf("%s", path);
    else if (is(how, "full")) {
        CHECK(fputs("x", stream = fopen("/dev/full", "w")) >= 0);
        CHECK(fclose(stream) == EOF && errno == ENOSPC);
    } else return 0;
    return 1;
}

void write_file(const char *how, const char *path) {
    char temporary[300];
    snprintf(temporary, sizeof temporary, "%s.XXXXXX", path);
    if (write_descriptor(how, path) || write_stream(how, path)) return;
    if (is(how, "rename")) {
        int file = mkstemp(temporary);
        CHECK(write(file, "x", 1) == 1 && !close(file) && !rename(temporary, path));
    } else if (is(how, "mkdtemp")) CHECK(mkdtemp(temporary) && !rename(temporary, path));
    else if (is(how, "mkdir")) CHECK(!mkdir(path, 0755));
    else if (is(how, "symlink")) CHECK(!symlink("nowhere", path));
    else if (is(how, "truncate")) CHECK(!truncate(path, 7));
    else if (is(how, "touch")) CHECK(!utimensat(AT_FDCWD, path, NULL, 0));
    else if (is(how, "remove")) CHECK(!remove(path));
    else if (is(how, "shell")) {
        char command[600];
        snprintf(command, sizeof command, "ls -d / >%1$s.0 && cp %1$s.0 %1$s.1 && mv %1$s.1 %1$s", path);
        CHECK(!system(command));
    } else CHECK(!"a known way to write");
}

static void show(const struct stat *about) {
    printf("%ld %ld %ld ", ms_of(about->st_mtim), ms_of(about->st_ctim), ms_of(about->st_atim));
}

/// Every time that any call reports for a path.
void show_times(const char *path) {
    int64_t words[32];
    struct stat about;
    CHECK(!syscall(SYS_statx, AT_FDCWD, path, AT_SYMLINK_NOFOLLOW, 0xfff, words));
    for (int i = 8; i < 16; i += 2) printf("%ld ", ms_of((struct timespec){words[i], (int)words[i + 1]}));
    CHECK(!lstat(path, &about));
    show(&about);
    if (S_ISLNK(about.st_mode)) return;
    int file = open(path, O_RDONLY);
    CHECK(read(file, words, 1) >= 0 || errno == EISDIR);
    CHECK(!fstat(file, &about) && !close(file));
    show(&about);
    CHECK(!stat(path, &about));
    show(&about);
    CHECK(!fstatat(AT_FDCWD, path, &about, 0));
    show(&about);
}
