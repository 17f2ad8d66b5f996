// Answers the `getrandom` calls of a static program from the page, through seccomp notification.
// Unlike in Go, no single function makes such a program's system calls.
#include <fcntl.h>
#include <poll.h>
#include <sys/ioctl.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/uio.h>

#include "../../library/common/chacha.h"
#include "tracer.h"

// The interface of <linux/seccomp.h> and <linux/filter.h>, which a toolchain may lack or have too old.
enum { SET_FILTER = 1, NEW_LISTENER = 1 << 3, WAIT_KILLABLE = 1 << 5, LET_KERNEL_ANSWER = 1 };
enum { LOAD = 0x20, SKIP_UNLESS_EQUAL = 0x15, RETURN = 0x06, NOTIFY = 0x7fc00000, ALLOW = 0x7fff0000 };
static const uint32_t ARCHITECTURE = 0xc0000000 | ELF_MACHINE; // 64 bits, little-endian

struct rule {
    uint16_t code;
    uint8_t skip_if_equal, skip_otherwise;
    uint32_t operand;
};

struct call {
    uint32_t number, architecture;
    uint64_t address, arguments[6];
};

struct notification {
    uint64_t id;
    uint32_t thread, flags;
    struct call call;
};

struct response {
    uint64_t id;
    int64_t result;
    int32_t error;
    uint32_t flags;
};

#define RECEIVE _IOWR('!', 0, struct notification)
#define RESPOND _IOWR('!', 1, struct response)

/// The most that one call returns, as in the kernel.
enum { MAX_LENGTH = 0x7ffff000 };

long divert_getrandom(void) {
    struct rule rules[] = {
        {LOAD, 0, 0, offsetof(struct call, architecture)},
        {SKIP_UNLESS_EQUAL, 0, 3, ARCHITECTURE},
        {LOAD, 0, 0, offsetof(struct call, number)},
        {SKIP_UNLESS_EQUAL, 0, 1, SYS_getrandom},
        {RETURN, 0, 0, NOTIFY},
        {RETURN, 0, 0, ALLOW},
    };
    struct {
        uint16_t length;
        const struct rule *rules;
    } filter = {sizeof rules / sizeof *rules, rules};
    SYSTEM(prctl, PR_SET_NO_NEW_PRIVS, 1);
    // Without WAIT_KILLABLE (Linux 5.19), a signal could end a call whose buffer is being written.
    return SYSTEM(seccomp, SET_FILTER, NEW_LISTENER | WAIT_KILLABLE, &filter);
}

static struct stat executable_of(long process) {
    char digits[DIGITS], path[48];
    struct stat about = {0};
    JOIN(path, "/proc/", decimal(digits, process), "/exe");
    SYSTEM(newfstatat, AT_FDCWD, path, &about, 0);
    return about;
}

/// Returns the number of bytes written, or a negative error.
static long deliver(const struct notification *request, struct moment *now, int is_side) {
    uint64_t address = request->call.arguments[0], length = request->call.arguments[1], done = 0;
    if (length > MAX_LENGTH) length = MAX_LENGTH;
    while (done < length) {
        uint8_t bytes[4096];
        size_t part = length - done < sizeof bytes ? length - done : sizeof bytes;
        take_bytes(now, is_side, bytes, part);
        struct iovec here = {bytes, part}, there = {(void *)(address + done), part};
        long written = SYSTEM(process_vm_writev, request->thread, &here, 1, &there, 1, 0);
        if (written <= 0) return done ? (long)done : written;
        done += written;
    }
    return done;
}

void serve_getrandom(long listener, long app, struct page *page) {
    struct stat program = executable_of(app);
    struct pollfd source = {listener, POLLIN, 0};
    while (SYSTEM(ppoll, &source, 1) < 0 || source.revents & POLLIN) {
        struct notification request = {0};
        if (SYSTEM(ioctl, listener, RECEIVE, &request) < 0) continue;
        // Other programs inherit the filter. They have the library, or are left alone.
        struct stat caller = executable_of(request.thread);
        long result = -EPERM;
        if (caller.st_dev == program.st_dev && caller.st_ino == program.st_ino) {
            follow_sidecar(page);
            result = deliver(&request, present(page), page->starting && request.thread != app);
        }
        struct response response = {.id = request.id};
        if (result < 0)
            response.flags = LET_KERNEL_ANSWER;
        else
            response.result = result;
        SYSTEM(ioctl, listener, RESPOND, &response);
    }
}
