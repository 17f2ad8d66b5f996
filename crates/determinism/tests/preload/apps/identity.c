// The ways in which programs ask for a file's identity and for free space.
#include <dirent.h>
#include <fcntl.h>
#include <libgen.h>
#include <pthread.h>
#include <sys/stat.h>
#include <sys/statfs.h>
#include <sys/statvfs.h>
#include <sys/syscall.h>
#include <sys/sysmacros.h>
#include <sys/time.h>
#include <sys/wait.h>
#include <utime.h>

#include "app.h"

static int same(struct stat one, struct stat other) {
    return one.st_dev == other.st_dev && one.st_ino == other.st_ino;
}

static struct stat of_file(int file) {
    struct stat about;
    CHECK(!fstat(file, &about));
    return about;
}

static struct stat of_path(const char *path) {
    struct stat about;
    CHECK(!lstat(path, &about));
    return about;
}

static void check_listings(const char *path, ino_t inode) {
    const char *parent = dirname(strdup(path)), *name = basename(strdup(path));
    int found = 0;
    DIR *directory = opendir(parent);
    struct dirent *entry, **entries;
    while ((entry = readdir(directory))) found += is(entry->d_name, name) && entry->d_ino == inode;
    for (int i = scandir(parent, &entries, NULL, NULL); i-- > 0;)
        found += is(entries[i]->d_name, name) && entries[i]->d_ino == inode;
    _Alignas(8) char raw[8192];
    rewinddir(directory);
    long length = syscall(SYS_getdents64, dirfd(directory), raw, sizeof raw);
    for (long at = 0; at < length; at += entry->d_reclen) {
        entry = (void *)(raw + at);
        found += is(entry->d_name, name) && entry->d_ino == inode;
    }
    CHECK(found == 3 && !closedir(directory));
}

/// Prints the device and inode number, on which all calls must agree.
void show_identity(const char *path) {
    struct stat about = of_path(path), other;
    uint64_t words[32];
    CHECK(!syscall(SYS_statx, AT_FDCWD, path, AT_SYMLINK_NOFOLLOW, 0x100, words));
    CHECK(words[4] == about.st_ino && makedev((uint32_t)words[17], words[17] >> 32) == about.st_dev);
    CHECK(!syscall(SYS_newfstatat, AT_FDCWD, path, &other, AT_SYMLINK_NOFOLLOW) && same(about, other));
    check_listings(path, about.st_ino);
    if (!S_ISLNK(about.st_mode)) {
        int file = open(path, O_RDONLY);
        read(file, words, 1);
        CHECK(same(about, of_file(file)));
        CHECK(!fstatat(file, "", &other, AT_EMPTY_PATH) && same(about, other));
        CHECK(!stat(realpath(path, NULL), &other) && same(about, other) && !close(file));
    }
    printf("%lu %lu", about.st_dev, about.st_ino);
}

/// An open file keeps its identity through all of this, and its successors have others.
static void follow(const char *path) {
    int file = open(path, O_RDONLY);
    struct stat about = of_file(file);
    CHECK(!rename(path, "moved") && same(about, of_path("moved")));
    CHECK(!close(creat(path, 0644)) && !same(about, of_path(path)));
    CHECK(!link("moved", "linked") && same(about, of_path("linked")));
    CHECK(!utime("moved", NULL) && !utimes("moved", (struct timeval[]){{1, 0}, {2, 0}}));
    CHECK(!futimens(file, (struct timespec[]){{3, 0}, {4, 0}}) && of_file(file).st_mtime == 4);
    CHECK(!syscall(SYS_utimensat, AT_FDCWD, "moved", NULL, 0));
    CHECK(!unlink("moved") && !unlink("linked") && same(about, of_file(file)));
    about = of_file(file = open(path, O_RDONLY));
    CHECK(!unlink(path) && !close(creat(path, 0644)) && !same(about, of_path(path)));
    CHECK(same(about, of_file(file)));
}

/// Closing any ordinary descriptor of a file would release the lock, on which SQLite relies.
static void keep_lock(const char *path) {
    struct flock lock = {.l_type = F_RDLCK};
    int file = open(path, O_RDONLY), status;
    CHECK(!fcntl(file, F_SETLK, &lock));
    of_path(path);
    lock.l_type = F_WRLCK;
    if (!fork()) _exit(fcntl(file, F_GETLK, &lock) || lock.l_type != F_RDLCK);
    CHECK(wait(&status) > 0 && !status);
}

enum { CONTESTED = 300 };

static void *open_contested(void *seen) {
    for (int i = 0; i < CONTESTED; i++) {
        char name[32];
        snprintf(name, sizeof name, "contested-%d", i);
        int file = open(name, O_RDWR | O_CREAT, 0644);
        ((struct stat *)seen)[i] = of_file(file);
        close(file);
    }
    return NULL;
}

static void contest(void) {
    static struct stat one[CONTESTED], other[CONTESTED];
    pthread_t thread;
    CHECK(!pthread_create(&thread, NULL, open_contested, one));
    open_contested(other);
    CHECK(!pthread_join(thread, NULL));
    for (int i = 0; i < CONTESTED; i++) CHECK(same(one[i], other[i]));
}

void check_identity(const char *what, const char *path) {
    if (is(what, "follow")) follow(path);
    else if (is(what, "lock")) keep_lock(path);
    else if (is(what, "contest")) contest();
    else CHECK(!"a known check");
}

/// Prints the total and the available bytes, once for each call.
void show_space(void) {
    struct statvfs portable[2];
    struct statfs native[3];
    int file = open(".", O_RDONLY);
    CHECK(!statvfs(".", portable) && !fstatvfs(file, portable + 1));
    CHECK(!statfs(".", native) && !fstatfs(file, native + 1) && !syscall(SYS_statfs, ".", native + 2));
    for (struct statvfs *one = portable; one < portable + 2; one++)
        printf("%lu %lu ", one->f_blocks * one->f_frsize, one->f_bavail * one->f_frsize);
    for (struct statfs *one = native; one < native + 3; one++)
        printf("%lu %lu ", one->f_blocks * one->f_bsize, one->f_bavail * one->f_bsize);
}
