// Replaces `statfs` and `statvfs`. From behavior V2 on, every file system with a size reports 1 TiB, half of it
// free.
#include <string.h>
#include <sys/statfs.h>
#include <sys/statvfs.h>

#include "../process/shared_page.h"
#include "../process/symbols.h"
#include "files.h"

enum { BLOCK = 4096, BLOCKS = 1 << 28, FILES = 1 << 26 };

/// Sets the fields that `struct statfs` and `struct statvfs` have in common.
#define SET_FIGURES(about)                                        \
    do {                                                          \
        about->f_bsize = about->f_frsize = BLOCK;                 \
        about->f_blocks = BLOCKS;                                 \
        about->f_bfree = about->f_bavail = BLOCKS / 2;            \
        about->f_files = FILES;                                   \
        about->f_ffree = FILES / 2;                               \
        memset(&about->f_fsid, 0, sizeof about->f_fsid);          \
    } while (0)

int adjust_statfs(int result, void *figures) {
    struct statfs *about = figures;
    if (!result && shared_with(AGREED_FILES) && about->f_blocks) SET_FIGURES(about);
    return result;
}

static int adjust_statvfs(int result, struct statvfs *about) {
    if (result || !shared_with(AGREED_FILES) || !about->f_blocks) return result;
    SET_FIGURES(about);
    about->f_favail = about->f_ffree;
    return result;
}

#define SPACE(name, adjust, type)                                                                 \
    WRAP(int, name, type file, void *about) { return adjust(ORIGINAL(name)(file, about), about); } \
    WRAP(int, name##64, type file, void *about) { return wrap_##name(file, about); }
SPACE(statfs, adjust_statfs, const char *)
SPACE(fstatfs, adjust_statfs, int)
SPACE(statvfs, adjust_statvfs, const char *)
SPACE(fstatvfs, adjust_statvfs, int)
