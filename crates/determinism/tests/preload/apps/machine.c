// What the app sees of its machine.
#include <errno.h>
#include <netdb.h>
#include <stddef.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <sys/utsname.h>

#include "app.h"

static void show_port(int (*name)(int, struct sockaddr *, socklen_t *), int file) {
    struct sockaddr_storage address;
    socklen_t length = sizeof address;
    char port[8];
    CHECK(!name(file, (void *)&address, &length));
    CHECK(!getnameinfo((void *)&address, length, NULL, 0, port, sizeof port, NI_NUMERICSERV));
    printf("%s ", port);
}

/// Keeps listening, and connects to itself.
void listen_on(const char *host, const char *port) {
    struct addrinfo *found, hints = {.ai_socktype = SOCK_STREAM, .ai_flags = AI_NUMERICHOST};
    CHECK(!getaddrinfo(host, port, &hints, &found));
    int server = socket(found->ai_family, SOCK_STREAM, 0), client = socket(found->ai_family, SOCK_STREAM, 0);
    CHECK(!setsockopt(server, SOL_SOCKET, SO_REUSEADDR, &(int){1}, sizeof(int)));
    CHECK(!bind(server, found->ai_addr, found->ai_addrlen) && !listen(server, 8));
    CHECK(!connect(client, found->ai_addr, found->ai_addrlen));
    show_port((void *)getsockname, server);
    show_port((void *)getsockname, accept(server, NULL, NULL));
    show_port((void *)getpeername, client);
}

/// Binds an address, and shows where it really listens. `how` may be "only", for IPv6 alone, or "probe", to close
/// the socket again.
void bind_to(const char *host, const char *port, const char *how) {
    struct addrinfo *found, hints = {.ai_socktype = SOCK_STREAM, .ai_flags = AI_NUMERICHOST};
    CHECK(!getaddrinfo(host, port, &hints, &found));
    int server = socket(found->ai_family, SOCK_STREAM, 0), is_only = is(how, "only");
    CHECK(!setsockopt(server, SOL_SOCKET, SO_REUSEADDR, &(int){1}, sizeof(int)));
    if (found->ai_family == AF_INET6) CHECK(!setsockopt(server, IPPROTO_IPV6, IPV6_V6ONLY, &is_only, sizeof is_only));
    CHECK(!bind(server, found->ai_addr, found->ai_addrlen) && !listen(server, 8));
    char real[64];
    CHECK(!getsockname(server, found->ai_addr, &found->ai_addrlen));
    CHECK(!getnameinfo(found->ai_addr, found->ai_addrlen, real, sizeof real, NULL, 0, NI_NUMERICHOST));
    printf("%s", real);
    if (is(how, "probe")) close(server);
}

static int dialed;

/// Keeps the connection open, as a pool does.
void dial(const char *host, const char *port, int type) {
    struct addrinfo *found, hints = {.ai_family = strchr(host, ':') ? AF_INET6 : AF_INET, .ai_socktype = type};
    CHECK(!getaddrinfo(host, port, &hints, &found));
    int client = socket(found->ai_family, type, 0), failed = connect(client, found->ai_addr, found->ai_addrlen);
    printf("%s", !failed ? "connected" : errno == EPERM ? "blocked" : strerror(errno));
    if (failed) close(client);
    else dialed = client;
}

/// Listens on a Unix socket, or connects to it. A name that begins with @ is abstract.
void use_unix(const char *how, const char *name) {
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    socklen_t length = offsetof(struct sockaddr_un, sun_path) + strlen(strcpy(address.sun_path, name));
    if (*name == '@') address.sun_path[0] = 0;
    int file = socket(AF_UNIX, SOCK_STREAM, 0);
    int failed = is(how, "listen") ? bind(file, (void *)&address, length) || listen(file, 8)
                                   : connect(dialed = file, (void *)&address, length);
    printf("%s", !failed ? "done" : errno == EPERM ? "blocked" : strerror(errno));
}

void send_again(void) { printf("%s", send(dialed, "x", 1, MSG_NOSIGNAL) == 1 ? "sent" : "cut"); }

void show_peer(void) { show_port((void *)getpeername, dialed); }

void show_host(void) {
    char name[256];
    struct utsname machine;
    CHECK(!gethostname(name, sizeof name) && !uname(&machine));
    printf("%s %s %s", name, machine.nodename, getenv("HOSTNAME"));
}
