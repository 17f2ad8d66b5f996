// Receives into buffers that end at an inaccessible page, so that any read past them crashes.
#include <errno.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/uio.h>

#include "app.h"

// The preloaded library has these on musl, too.
ssize_t __read_chk(int, void *, size_t, size_t) __attribute__((weak));
ssize_t __recv_chk(int, void *, size_t, size_t, int) __attribute__((weak));
ssize_t __recvfrom_chk(int, void *, size_t, size_t, int, struct sockaddr *, socklen_t *)
    __attribute__((weak));

static const char marker[] = "\r\nByzantine-Time:";
enum { PARTS = 4, REGION = 65536 };

/// A buffer that already holds markers, as one does that is reused.
static struct iovec guarded(int index, size_t size) {
    static char *regions[PARTS];
    if (!regions[index]) {
        regions[index] = mmap(0, 2 * REGION, PROT_NONE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
        CHECK(!mprotect(regions[index], REGION, PROT_READ | PROT_WRITE));
    }
    char *buffer = regions[index] + REGION - size;
    for (size_t i = 0; i < size; i++) buffer[i] = marker[i % strlen(marker)];
    return (struct iovec){size ? buffer : NULL, size};
}

static ssize_t call_once(const char *call, int file, struct iovec *parts) {
    struct mmsghdr many = {.msg_hdr = {.msg_iov = parts, .msg_iovlen = PARTS}};
    void *buffer = parts->iov_base;
    size_t size = parts->iov_len;
    if (is(call, "read")) return read(file, buffer, size);
    if (is(call, "readv")) return readv(file, parts, PARTS);
    if (is(call, "recv")) return recv(file, buffer, size, 0);
    if (is(call, "recvfrom")) return recvfrom(file, buffer, size, 0, NULL, NULL);
    if (is(call, "recvmsg")) return recvmsg(file, &many.msg_hdr, 0);
    if (is(call, "recvmmsg")) return recvmmsg(file, &many, 1, 0, NULL) == 1 ? (int)many.msg_len : -1;
    if (is(call, "read_chk")) return __read_chk(file, buffer, size, size);
    if (is(call, "recv_chk")) return __recv_chk(file, buffer, size, size, 0);
    if (is(call, "recvfrom_chk")) return __recvfrom_chk(file, buffer, size, size, 0, NULL, NULL);
    CHECK(is(call, "peek") && recv(file, buffer, size, MSG_PEEK) >= 0);
    return recv(file, buffer, size, 0);
}

/// Sends itself a request head and receives it in pieces of random sizes. Seed 0 takes it whole.
void receive(const char *call, unsigned seed, int has_marker) {
    char sent[256], received[256];
    int pair[2], is_whole = !seed;
    size_t length = sprintf(sent, "GET /%0*d HTTP/1.1%s 1\r\n\r\n", rand_r(&seed) % 40, 0,
                            has_marker ? marker : "\r\nByzantine-Tame:");
    CHECK(!socketpair(AF_UNIX, SOCK_STREAM, 0, pair) && write(pair[0], sent, length) > 0);
    for (size_t have = 0; have < length;) {
        struct iovec parts[PARTS];
        for (int i = 0; i < PARTS; i++) parts[i] = guarded(i, is_whole ? 200 : rand_r(&seed) % 48);
        ssize_t left = call_once(call, pair[1], parts);
        CHECK(left >= 0);
        for (struct iovec *part = parts; left; part++) {
            size_t stored = part->iov_len < (size_t)left ? part->iov_len : (size_t)left;
            if (stored) memcpy(received + have, part->iov_base, stored);
            have += stored, left -= stored;
        }
    }
    CHECK(!memcmp(sent, received, length));
    close(pair[0]), close(pair[1]);
    printf("%ld", now(CLOCK_REALTIME));
}

/// TCP discards what is received with MSG_TRUNC, and needs no buffer for it.
static void discard_from_tcp(void) {
    struct sockaddr_in address = {AF_INET, 0, {htonl(INADDR_LOOPBACK)}, {0}};
    socklen_t size = sizeof address;
    int listener = socket(AF_INET, SOCK_STREAM, 0), client = socket(AF_INET, SOCK_STREAM, 0);
    CHECK(!bind(listener, (void *)&address, size) && !listen(listener, 1));
    CHECK(!getsockname(listener, (void *)&address, &size) && !connect(client, (void *)&address, size));
    int server = accept(listener, NULL, NULL);
    CHECK(write(client, (char[100]){0}, 100) == 100);
    CHECK(recv(server, NULL, 50, MSG_TRUNC) == 50);
    CHECK(recv(server, guarded(0, 50).iov_base, 50, MSG_TRUNC) == 50);
}

/// Calls whose result is not the number of bytes in their first buffer.
void receive_oddly(void) {
    int pair[2], flags = MSG_PEEK | MSG_TRUNC;
    CHECK(!socketpair(AF_UNIX, SOCK_DGRAM, 0, pair) && write(pair[0], (char[100]){0}, 100) == 100);
    struct iovec none = {NULL, 0}, parts[] = {guarded(0, 1), none, guarded(1, 200)};
    struct mmsghdr many = {.msg_hdr = {.msg_iov = &none, .msg_iovlen = 1}};
    CHECK(recv(pair[1], NULL, 0, flags) == 100);
    CHECK(recv(pair[1], parts->iov_base, 1, flags) == 100);
    CHECK(recvfrom(pair[1], NULL, 0, flags, NULL, NULL) == 100);
    CHECK(recvmsg(pair[1], &many.msg_hdr, flags) == 100);
    CHECK(recvmsg(pair[1], &(struct msghdr){0}, flags) == 100);
    CHECK(recvmmsg(pair[1], &many, 1, flags, NULL) == 1 && many.msg_len == 100);
    CHECK(__recv_chk(pair[1], NULL, 0, 0, flags) == 100);
    CHECK(__recvfrom_chk(pair[1], NULL, 0, 0, flags, NULL, NULL) == 100);
    CHECK(recvmsg(pair[1], &(struct msghdr){.msg_iov = parts, .msg_iovlen = 3}, MSG_PEEK) == 100);
    CHECK(readv(pair[1], NULL, 0) == 0);
    CHECK(readv(pair[1], parts, 3) == 100);
    CHECK(read(open("/dev/urandom", O_RDONLY), NULL, 8) == -1 && errno == EFAULT);
    discard_from_tcp();
    printf("%ld", now(CLOCK_REALTIME));
}
