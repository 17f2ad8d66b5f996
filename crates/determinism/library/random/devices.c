// Recognizes the descriptors and streams of /dev/random and /dev/urandom.
#include "devices.h"

#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>

#include "../common/system.h"
#include "../process/descriptors.h"
#include "../process/shared_page.h"
#include "../process/symbols.h"
#include "streams.h"

/// Before behavior V6, only descriptors below LOW_DESCRIPTORS are recognized.
enum { LOW_DESCRIPTORS = 1024, RANDOM = 0x108, URANDOM = 0x109 };

/// Whether a descriptor was a random device when it was opened.
static _Atomic uint8_t devices[MAX_DESCRIPTORS];

static int is_random(int file) {
    struct stat about;
    if (kernel(SYS_fstat, file, (long)&about, 0, 0, 0, 0)) return 0;
    return S_ISCHR(about.st_mode) && (about.st_rdev == RANDOM || about.st_rdev == URANDOM);
}

static int is_in_range(int file) {
    return file >= 0 && (file < LOW_DESCRIPTORS || (file < MAX_DESCRIPTORS && shared_with(ALL_DEVICES)));
}

int is_random_device(int file) { return is_in_range(file) && devices[file] && is_random(file); }

// ---- In a chroot ----

/// The lowest descriptor for the kept device. It is high enough that the app's own descriptors keep their
/// numbers, and below the usual limit.
enum { KEPT_FROM = 1000 };

static int is_jailed, kept = -1;

/// Behavior V6: keeps /dev/urandom open, because a chroot rarely has that device. Programs such as SQLite would
/// then make their seed from the time and the process ID.
WRAP(int, chroot, const char *path) {
    if (!shared_with(ALL_DEVICES)) return ORIGINAL(chroot)(path);
    if (!is_random(kept)) {
        kept = kernel(SYS_openat, AT_FDCWD, (long)"/dev/urandom", O_RDONLY | O_CLOEXEC, 0, 0, 0);
        long high = kernel(SYS_fcntl, kept, F_DUPFD_CLOEXEC, KEPT_FROM, 0, 0, 0);
        if (high >= 0) kernel(SYS_close, kept, 0, 0, 0, 0, 0), kept = high;
    }
    int result = ORIGINAL(chroot)(path);
    is_jailed |= !result;
    return result;
}

/// Call after `open` has failed. Returns a new descriptor of the kept device if `path` names a random device,
/// or else -1.
static int open_kept(const char *path, int flags) {
    if (!is_jailed || errno == EFAULT || flags & (O_WRONLY | O_RDWR)) return -1;
    if (strcmp(path, "/dev/urandom") && strcmp(path, "/dev/random")) return -1;
    int command = flags & O_CLOEXEC ? F_DUPFD_CLOEXEC : F_DUPFD;
    if (is_random(kept)) return with_errno(kernel(SYS_fcntl, kept, command, 0, 0, 0, 0));
    note_drift(shared(), DRIFT_JAIL);
    return -1;
}

// ---- Descriptors ----

/// To save a system call, checks the device number only if the path looks like that of a random device.
int note_device(int file, const char *path, int flags) {
    if (file < 0) file = open_kept(path, flags);
    if (!is_in_range(file)) return file;
    int is_likely = !strncmp(path, "/dev", 4) || (strstr(path, "random") && shared_with(ALL_DEVICES));
    devices[file] = is_likely && is_random(file);
    return file;
}

/// Never clears an entry, because the child of a `vfork` duplicates descriptors while it shares its parent's
/// memory.
void note_unnamed_device(int file) {
    if (shared_with(ALL_DEVICES) && is_in_range(file) && is_random(file)) devices[file] = 1;
}

void note_inherited_devices(void) {
    enum { REDIRECTED = 10 };
    for (int file = 0; file < REDIRECTED; file++) note_unnamed_device(file);
}

// ---- Streams ----

/// The read function of a replacement stream. The C library reads an ordinary stream through internal calls,
/// which cannot be replaced.
static ssize_t fill(void *unused, char *buffer, size_t length) {
    (void)unused;
    draw(shared(), buffer, length);
    return length;
}

/// Behavior V6: maps each replacement stream to the original stream on the device, which stays open, because
/// C++ takes the descriptor from a stream and reads that. Replacements that do not fit in this table have no
/// descriptor.
static struct replaced {
    FILE *device, *_Atomic replacement;
} replaced[64];
enum { REPLACED = sizeof replaced / sizeof *replaced };

static void remember(FILE *device, FILE *replacement) {
    for (struct replaced *entry = replaced; entry < replaced + REPLACED; entry++) {
        FILE *none = NULL;
        if (!__atomic_compare_exchange_n(&entry->device, &none, device, 0, __ATOMIC_SEQ_CST, __ATOMIC_SEQ_CST))
            continue;
        entry->replacement = replacement;
        return;
    }
}

static int release(void *device) {
    for (struct replaced *entry = replaced; entry < replaced + REPLACED; entry++) {
        if (entry->device != device) continue;
        entry->replacement = NULL;
        __atomic_store_n(&entry->device, NULL, __ATOMIC_SEQ_CST);
    }
    return fclose(device);
}

WRAP(int, fileno, FILE *stream) {
    int file = ORIGINAL(fileno)(stream);
    for (struct replaced *entry = replaced; file < 0 && entry < replaced + REPLACED; entry++)
        if (stream && entry->replacement == stream) return ORIGINAL(fileno)(entry->device);
    return file;
}

FILE *agreed_stream(FILE *stream, const char *mode) {
    if (!stream || !shared() || !is_random(fileno(stream))) return stream;
    if (!shared_with(ALL_DEVICES)) return fclose(stream), fopencookie(NULL, mode, (cookie_io_functions_t){.read = fill});
    note_unnamed_device(fileno(stream));
    FILE *replacement = fopencookie(stream, mode, (cookie_io_functions_t){.read = fill, .close = release});
    if (replacement) remember(stream, replacement);
    return replacement ? replacement : stream;
}
