// Finds and maps executable files.
#include "executable.h"

#include <fcntl.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include "system.h"

static long check(const char *path, struct stat *about) {
    long result = kernel(SYS_newfstatat, AT_FDCWD, (long)path, (long)about, 0, 0, 0);
    if (result < 0) return result;
    if (!S_ISREG(about->st_mode)) return -EACCES;
    return kernel(SYS_faccessat, AT_FDCWD, (long)path, X_OK, 0, 0, 0);
}

long find_executable(const char *name, const char *search, char path[PATH_MAX]) {
    size_t name_size = strlen(name) + 1;
    if (name_size > PATH_MAX) return -ENAMETOOLONG;
    if (strchr(name, '/')) return memcpy(path, name, name_size), 0;
    long error = -ENOENT;
    for (; *name; search++) {
        size_t length = 0;
        while (search[length] && search[length] != ':') length++;
        if (length + 1 + name_size <= PATH_MAX) {
            struct stat about;
            memcpy(path, search, length);
            path[length] = '/';
            // An empty entry stands for the working directory.
            memcpy(path + length + (length > 0), name, name_size);
            long result = check(path, &about);
            if (!result) return 0;
            if (result == -EACCES) error = result;
        }
        search += length;
        if (!*search) break;
    }
    return error;
}

struct bytes map_executable(const char *path) {
    struct stat about;
    if (check(path, &about) || about.st_mode & (S_ISUID | S_ISGID)) return (struct bytes){0};
    long file = kernel(SYS_openat, AT_FDCWD, (long)path, O_RDONLY | O_CLOEXEC, 0, 0, 0);
    if (file < 0) return (struct bytes){0};
    long at = kernel(SYS_mmap, 0, about.st_size, PROT_READ, MAP_PRIVATE, file, 0);
    kernel(SYS_close, file, 0, 0, 0, 0, 0);
    return at < 0 ? (struct bytes){0} : (struct bytes){(void *)at, about.st_size};
}

void unmap_executable(struct bytes file) {
    if (file.start) kernel(SYS_munmap, (long)file.start, file.length, 0, 0, 0, 0);
}
