// Replaces the functions that read from a descriptor. They serve the random devices, and notice the head of a
// request, which puts that request's time and key in force.
#include <sys/socket.h>
#include <sys/uio.h>

#include "../common/outbound.h"
#include "../common/request_marker.h"
#include "../files/files.h"
#include "../process/descriptors.h"
#include "../process/shared_page.h"
#include "../process/symbols.h"
#include "../process/workers.h"
#include "../random/devices.h"
#include "../random/hash_seeds.h"
#include "../random/streams.h"
#include "../random/timer_threads.h"
#include "../time/monotonic.h"

// ---- Requests ----

/// How many bytes of the marker the last read from each descriptor ended with.
static _Atomic uint8_t partial[MAX_DESCRIPTORS];

/// Looks for the marker in the bytes that a call has received, and begins the next request if it is there.
/// Returns `length`. Behavior V1 finds the marker only within one call and one contiguous buffer.
static ssize_t arrived(int file, const struct iovec *parts, size_t count, ssize_t length, int flags) {
    // With MSG_TRUNC the result is not the number of bytes stored, and TCP stores none.
    struct page *page = length > 0 && !(flags & MSG_TRUNC) ? shared() : NULL;
    // Another process of the app, such as a proxy, may have read the request first.
    if (page) cut_connections();
    if (!page || (page->running == page->sent && !page->starting)) return length;
    int sees_all = shared_with(ALL_READS) != NULL, resumes = sees_all && file < MAX_DESCRIPTORS;
    int matched = resumes ? partial[file] : 0;
    const char *end = NULL;
    for (size_t i = 0, left = length; i < count && left; i++) {
        size_t stored = parts[i].iov_len < left ? parts[i].iov_len : left;
        if (!stored) continue;
        if (!parts[i].iov_base || (!sees_all && end && parts[i].iov_base != end)) break;
        matched = search(matched, parts[i].iov_base, stored);
        end = (char *)parts[i].iov_base + stored;
        left -= stored;
    }
    if (resumes && (matched == MARKER || !(flags & MSG_PEEK))) partial[file] = matched % MARKER;
    if (matched < MARKER) return length;
    note_request_read();
    settle_all();
    continue_numbering(page);
    page->running = page->sent;
    page->starting = 0;
    renew_hash_seeds(page);
    monotonic_request_read();
    note_turn(page);
    cut_connections();
    return length;
}

static ssize_t arrived_in(int file, void *buffer, size_t size, ssize_t length, int flags) {
    return arrived(file, &(struct iovec){buffer, size}, 1, length, flags);
}

// ---- The C library's functions ----

WRAP(ssize_t, read, int file, void *buffer, size_t length) {
    struct page *page = buffer && is_random_device(file) ? shared() : NULL;
    if (!page) return arrived_in(file, buffer, length, ORIGINAL(read)(file, buffer, length), 0);
    draw(page, buffer, length);
    return length;
}

WRAP(ssize_t, readv, int file, const struct iovec *parts, int count) {
    ssize_t length = ORIGINAL(readv)(file, parts, count);
    struct page *page = length > 0 && is_random_device(file) ? shared_with(ALL_READS) : NULL;
    if (!page) return arrived(file, parts, count, length, 0);
    for (size_t i = 0, left = length; left; i++) {
        size_t stored = parts[i].iov_len < left ? parts[i].iov_len : left;
        draw(page, parts[i].iov_base, stored);
        left -= stored;
    }
    return length;
}

WRAP(ssize_t, recv, int file, void *buffer, size_t length, int flags) {
    return arrived_in(file, buffer, length, ORIGINAL(recv)(file, buffer, length, flags), flags);
}

WRAP(ssize_t, recvfrom, int file, void *buffer, size_t length, int flags, void *from, void *size) {
    ssize_t received = ORIGINAL(recvfrom)(file, buffer, length, flags, from, size);
    return arrived_in(file, buffer, length, received, flags);
}

WRAP(ssize_t, recvmsg, int file, struct msghdr *message, int flags) {
    ssize_t length = ORIGINAL(recvmsg)(file, message, flags);
    return length > 0 ? arrived(file, message->msg_iov, message->msg_iovlen, length, flags) : length;
}

WRAP(int, recvmmsg, int file, struct mmsghdr *messages, unsigned most, int flags, void *timeout) {
    int count = ORIGINAL(recvmmsg)(file, messages, most, flags, timeout);
    for (int i = 0; i < count && shared_with(ALL_READS); i++) {
        const struct msghdr *message = &messages[i].msg_hdr;
        arrived(file, message->msg_iov, message->msg_iovlen, messages[i].msg_len, flags);
    }
    return count;
}

// With _FORTIFY_SOURCE, compilers call these instead of the functions above.
WRAP(ssize_t, __read_chk, int file, void *buffer, size_t length, size_t size) {
    return length > size ? (__builtin_trap(), -1) : wrap_read(file, buffer, length);
}

WRAP(ssize_t, __recv_chk, int file, void *buffer, size_t length, size_t size, int flags) {
    return length > size ? (__builtin_trap(), -1) : wrap_recv(file, buffer, length, flags);
}

WRAP(ssize_t, __recvfrom_chk, int file, void *buffer, size_t length, size_t size, int flags,
     void *from, void *from_size) {
    if (length > size) __builtin_trap();
    __auto_type receive = shared_with(ALL_READS) ? wrap_recvfrom : ORIGINAL(recvfrom);
    return receive(file, buffer, length, flags, from, from_size);
}
