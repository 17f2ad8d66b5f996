// Preloaded into every process of a service under test. It shifts the wall clock of sidecars and of
// `byz call`, records how to undo each write of a sidecar until the file is synced, and cuts links.
// machine.rs has the other end of each.
#define _GNU_SOURCE
#include <dirent.h>
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <netinet/in.h>
#include <pthread.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <time.h>
#include <unistd.h>

enum { REPLICAS = 4 };

// Seconds to add: one value for each replica, and one for clients.
static const volatile int64_t *shift;
// For each replica, the port at which this sidecar cannot reach it, or zero.
static const volatile int64_t *cut;
// Both are empty unless writes are recorded.
static char ledger[PATH_MAX], undo[PATH_MAX];
// Held from a record to the end of its write, so that no sync comes between them.
static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;

static void require(int holds, const char *what) {
    if (holds) return;
    perror(what);
    abort();
}

__attribute__((constructor)) static void start(int count, char **words) {
    const char *directory = getenv("CHAOS_MACHINE");
    if (!directory || count < 4) return;
    int slot = REPLICAS;
    if (!strcmp(words[1], "sidecar")) {
        const char *name = strstr(words[3], "/data/replica-");
        if (!name) return;
        slot = atoi(name + strlen("/data/replica-")) % REPLICAS;
        if (getenv("CHAOS_UNDO")) {
            int length = (int)(strrchr(words[3], '/') - words[3]);
            snprintf(ledger, sizeof ledger, "%.*s/ledger/", length, words[3]);
            snprintf(undo, sizeof undo, "%s/undo-%d", directory, slot);
        }
    } else if (strcmp(words[1], "call")) {
        return;
    }
    char path[PATH_MAX];
    snprintf(path, sizeof path, "%s/clocks", directory);
    int file = open(path, O_RDONLY | O_CLOEXEC);
    const int64_t *all = mmap(NULL, (REPLICAS + 1 + REPLICAS * REPLICAS) * sizeof *all,
                              PROT_READ, MAP_SHARED, file, 0);
    require(all != MAP_FAILED, path);
    close(file);
    shift = all + slot;
    if (slot < REPLICAS) cut = all + REPLICAS + 1 + slot * REPLICAS;
}

int clock_gettime(clockid_t clock, struct timespec *time) {
    static int (*next)(clockid_t, struct timespec *);
    if (!next) next = dlsym(RTLD_NEXT, "clock_gettime");
    int result = next(clock, time);
    if (!result && shift && clock == CLOCK_REALTIME) time->tv_sec += *shift;
    return result;
}

struct file {
    char own[32], log[PATH_MAX + 80];
    int64_t size;
};

// Takes the lock if writes to the descriptor are recorded. The name of a log has the file's birth
// time, because inodes are reused.
static int enter(int descriptor, struct file *file) {
    struct statx about;
    char path[PATH_MAX] = "";
    if (!*undo) return 0;
    unsigned wanted = STATX_BASIC_STATS | STATX_BTIME;
    if (statx(descriptor, "", AT_EMPTY_PATH, wanted, &about) || !S_ISREG(about.stx_mode)) return 0;
    snprintf(file->own, sizeof file->own, "/proc/self/fd/%d", descriptor);
    if (readlink(file->own, path, sizeof path - 1) < 0) return 0;
    if (strncmp(path, ledger, strlen(ledger))) return 0;
    unsigned long long born = about.stx_btime.tv_sec * 1000000000ULL + about.stx_btime.tv_nsec;
    snprintf(file->log, sizeof file->log, "%s/%llu-%llu", undo, (unsigned long long)about.stx_ino,
             about.stx_mask & STATX_BTIME ? born : 0);
    pthread_mutex_lock(&lock);
    struct stat now;
    require(!fstat(descriptor, &now), path);
    file->size = now.st_size;
    return 1;
}

static long leave(int entered, long result) {
    int error = errno;
    if (entered) pthread_mutex_unlock(&lock);
    errno = error;
    return result;
}

// Appends the file's size, the offset, the number of bytes that are overwritten, and those bytes.
// A negative offset means the descriptor's own.
static int record(int descriptor, int64_t offset, size_t length) {
    struct file file;
    if (!enter(descriptor, &file)) return 0;
    int flags = fcntl(descriptor, F_GETFL);
    if (!file.size || flags & O_DSYNC) unlink(file.log);
    if (flags & O_DSYNC) return 1;
    if (offset < 0) offset = lseek(descriptor, 0, SEEK_CUR);
    if (flags & O_APPEND) offset = file.size;
    int64_t kept = offset < file.size ? file.size - offset : 0;
    if (kept > (int64_t)length) kept = (int64_t)length;
    long total = 3 * sizeof(int64_t) + kept;
    int64_t *entry = malloc(total);
    require(entry != NULL, "malloc");
    entry[0] = file.size, entry[1] = offset, entry[2] = kept;
    if (kept) {
        int source = open(file.own, O_RDONLY | O_CLOEXEC);
        require(pread(source, entry + 3, kept, offset) == kept, file.own);
        close(source);
    }
    int log = open(file.log, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0600);
    require(syscall(SYS_write, log, entry, total) == total, file.log);
    close(log);
    free(entry);
    return 1;
}

// From here on, what the file holds now survives.
static int forget(int descriptor) {
    struct file file;
    if (!enter(descriptor, &file)) return 0;
    unlink(file.log);
    return 1;
}

// Apps have another preloaded library, which must see their calls too.
#define NEXT(name) \
    static __typeof__(name) *next; \
    if (!next) next = dlsym(RTLD_NEXT, #name)

// Whether a socket leads to a replica that is cut off. The side that has dialed ends a link in both
// directions, because only that side knows whom it leads to.
static int is_cut(int descriptor) {
    for (int peer = 0; cut && peer < REPLICAS; peer++) {
        struct sockaddr_in address;
        socklen_t length = sizeof address;
        if (cut[peer] && !getpeername(descriptor, (struct sockaddr *)&address, &length) &&
            address.sin_family == AF_INET && ntohs(address.sin_port) == cut[peer]) {
            errno = EHOSTUNREACH;
            return 1;
        }
    }
    return 0;
}

ssize_t send(int descriptor, const void *bytes, size_t length, int flags) {
    NEXT(send);
    return is_cut(descriptor) ? -1 : next(descriptor, bytes, length, flags);
}

ssize_t recv(int descriptor, void *bytes, size_t length, int flags) {
    NEXT(recv);
    return is_cut(descriptor) ? -1 : next(descriptor, bytes, length, flags);
}

ssize_t write(int descriptor, const void *bytes, size_t length) {
    NEXT(write);
    int entered = record(descriptor, -1, length);
    return leave(entered, next(descriptor, bytes, length));
}

ssize_t pwrite64(int descriptor, const void *bytes, size_t length, off64_t offset) {
    NEXT(pwrite64);
    int entered = record(descriptor, offset, length);
    return leave(entered, next(descriptor, bytes, length, offset));
}

ssize_t writev(int descriptor, const struct iovec *parts, int count) {
    NEXT(writev);
    if (is_cut(descriptor)) return -1;
    size_t length = 0;
    for (int part = 0; part < count; part++) length += parts[part].iov_len;
    int entered = record(descriptor, -1, length);
    return leave(entered, next(descriptor, parts, count));
}

// A change of length is not undone, so neither is anything before it.
int ftruncate64(int descriptor, off64_t length) {
    NEXT(ftruncate64);
    int entered = forget(descriptor);
    return (int)leave(entered, next(descriptor, length));
}

int fsync(int descriptor) {
    NEXT(fsync);
    leave(forget(descriptor), 0);
    return next(descriptor);
}

int fdatasync(int descriptor) {
    NEXT(fdatasync);
    leave(forget(descriptor), 0);
    return next(descriptor);
}

int syncfs(int descriptor) {
    NEXT(syncfs);
    DIR *logs = *undo ? opendir(undo) : NULL;
    if (logs) {
        pthread_mutex_lock(&lock);
        for (struct dirent *log; (log = readdir(logs));) unlinkat(dirfd(logs), log->d_name, 0);
        pthread_mutex_unlock(&lock);
        closedir(logs);
    }
    return next(descriptor);
}
