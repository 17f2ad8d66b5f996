// Assigns the agreed inode numbers.
//
// A file that the app creates gets a number from the request's key, its directory's number, and how
// many files the request has created there. Its name is not used: temporary names often contain a
// process id. Any other file is numbered by its path, until the app writes, moves or links it.
//
// The number is stored as an access time in the year 2242. The app never sees that field, it follows
// the file through renames and restarts, and `relatime` does not update a time in the future.
#include "inodes.h"

#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/statfs.h>

#include "../common/nanoseconds.h"
#include "../common/system.h"
#include "../process/paths.h"
#include "../process/real_clock.h"
#include "../process/shared_page.h"
#include "../random/streams.h"

/// Numbers run from 1 to 2^52, so JavaScript represents them exactly.
enum { NS_BITS = 29, SECOND_BITS = 23 };
static const int64_t FIRST_SECOND = 1LL << 33;

static uint64_t number_from(uint64_t hash) { return (hash >> (64 - NS_BITS - SECOND_BITS)) + 1; }

/// Returns the page if the app was started with behavior V2 or later. An upgrade must not change the numbers of
/// a running app.
static struct page *numbering(void) {
    struct page *page = shared_with(AGREED_FILES);
    return page && page->files.origin[0] ? page : NULL;
}

// ---- Storage ----

static uint64_t stored_number(struct timespec accessed) {
    uint64_t seconds = (uint64_t)accessed.tv_sec - FIRST_SECOND;
    if (seconds >> SECOND_BITS || accessed.tv_nsec >> NS_BITS) return 0;
    return (seconds << NS_BITS | accessed.tv_nsec) + 1;
}

static void store_number(struct place place, uint64_t number) {
    uint64_t bits = number - 1;
    struct timespec times[2] = {{FIRST_SECOND + (bits >> NS_BITS), bits % (1 << NS_BITS)},
                                {0, UTIME_OMIT}};
    kernel(SYS_utimensat, place.directory, (long)place.path, (long)times, place.flags, 0, 0);
}

/// Whether the file system of an open file leaves a stored number alone.
static int keeps_numbers(int file) {
    enum { NO_ATIME = 1024, RELATIVE_ATIME = 4096 };
    struct statfs about;
    if (kernel(SYS_fstatfs, file, (long)&about, 0, 0, 0, 0)) return 0;
    switch ((uint32_t)about.f_type) {
    case 0x0000ef53: // ext4
    case 0x58465342: // XFS
    case 0x9123683e: // Btrfs
    case 0x01021994: // tmpfs
    case 0x794c7630: // overlayfs
        return (about.f_flags & (NO_ATIME | RELATIVE_ATIME)) != 0;
    }
    return 0;
}

// ---- Files that are being created ----

/// The lock's value is the time at which it was taken. The lock expires after 1 s, because its holder may have
/// been killed.
int64_t lock_creation(void) {
    struct page *page = numbering();
    while (page) {
        int64_t now = real_ns(CLOCK_MONOTONIC), held = page->files.creating;
        int is_free = !held || now - held > NS_PER_S || held - now > NS_PER_S;
        if (is_free && __atomic_compare_exchange_n(&page->files.creating, &held, now, 0,
                                                   __ATOMIC_SEQ_CST, __ATOMIC_SEQ_CST))
            return now;
        kernel(SYS_nanosleep, (long)&(struct timespec){0, 50 * NS_PER_US}, 0, 0, 0, 0, 0);
    }
    return 0;
}

void unlock_creation(int64_t token) {
    if (token)
        __atomic_compare_exchange_n(&shared()->files.creating, &token, 0, 0, __ATOMIC_SEQ_CST,
                                    __ATOMIC_SEQ_CST);
}

// ---- Numbers ----

/// Closing an O_PATH descriptor does not release the process's record locks on the file.
static int open_place(struct place place) {
    if (!place.path) return place.directory;
    int flags = O_PATH | O_CLOEXEC | (place.flags & AT_SYMLINK_NOFOLLOW ? O_NOFOLLOW : 0);
    return kernel(SYS_openat, place.directory, (long)place.path, flags, 0, 0, 0);
}

static void close_place(struct place place, int file) {
    if (place.path && file >= 0) kernel(SYS_close, file, 0, 0, 0, 0, 0);
}

/// The number of an open file, or 0. Fills in `about` unless it returns 0.
static uint64_t number_of(struct page *page, int file, struct stat *about) {
    if (file < 0 || kernel(SYS_fstat, file, (long)about, 0, 0, 0, 0)) return 0;
    if (!stored_number(about->st_atim) && S_ISREG(about->st_mode) && !about->st_size) {
        unlock_creation(lock_creation());
        kernel(SYS_fstat, file, (long)about, 0, 0, 0, 0);
    }
    uint64_t stored = stored_number(about->st_atim);
    if (stored) return stored;
    // A file system whose times end in 2038 has cut off the number that was to be stored.
    if (about->st_atim.tv_sec == INT32_MAX || !about->st_nlink || !keeps_numbers(file)) return 0;
    char path[PATH_MAX];
    if (path_of(file, path, sizeof path) <= 0 || *path != '/') return 0;
    return number_from(hash_relative(page->files.origin, path));
}

static uint64_t number_at(struct page *page, struct place place, struct stat *about) {
    int file = open_place(place);
    uint64_t number = number_of(page, file, about);
    close_place(place, file);
    return number;
}

uint64_t agreed_inode(struct place place, struct timespec accessed) {
    struct page *page = numbering();
    if (!page) return 0;
    uint64_t stored = stored_number(accessed);
    if (stored) return stored;
    if (!place.path || !*place.path) place.path = place.directory == AT_FDCWD ? "." : NULL;
    struct stat about;
    return number_at(page, place, &about);
}

void pin_inode(struct place place) {
    struct page *page = numbering();
    struct stat about;
    uint64_t number = page ? number_at(page, place, &about) : 0;
    if (number && !stored_number(about.st_atim)) store_number(place, number);
}

static int needs_number(struct place place) {
    struct stat about;
    int file = open_place(place);
    int is_new = file >= 0 && !kernel(SYS_fstat, file, (long)&about, 0, 0, 0, 0) &&
                 !stored_number(about.st_atim) && keeps_numbers(file);
    close_place(place, file);
    return is_new;
}

void number_new_file_by(struct place place, uint64_t secret) {
    if (numbering() && needs_number(place)) store_number(place, number_from(secret));
}

void number_new_file(struct place place, struct place parent) {
    struct page *page = numbering();
    if (!page || !needs_number(place)) return;
    struct stat about;
    uint64_t directory = number_at(page, parent, &about);
    uint32_t count = page->files.created[directory % CREATION_COUNTERS]++;
    store_number(place, number_from(derive(page, directory, count)));
}
