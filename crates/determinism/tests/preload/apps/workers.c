// Processes that accept connections or read requests.
#include <errno.h>
#include <netinet/in.h>
#include <sys/socket.h>
#include <sys/wait.h>

#include "app.h"

static int new_listener(void) {
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    int listener = socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK, 0);
    CHECK(!bind(listener, (void *)&address, sizeof address) && !listen(listener, 8));
    return listener;
}

/// In this process, or in a child that then ends, on the `same` socket as before or on a new one.
void try_accept(const char *who, const char *where) {
    static int listener;
    if (!is(where, "same")) listener = new_listener();
    if (is(who, "self")) CHECK(accept(listener, NULL, NULL) < 0 && errno == EAGAIN);
    else if (fork()) wait(NULL);
    else accept4(listener, NULL, NULL, 0), _exit(0);
}

/// A child responds to this command, and reads the next one in place of this process.
void lend_input(void) {
    char input[1024];
    if (fork()) wait(NULL);
    else _exit(write(1, "\n", 1) < 0 || read(0, input, sizeof input) < 0);
}
