// A server with one constant response, small enough to be linked statically by a test.
#include <arpa/inet.h>
#include <stdlib.h>
#include <unistd.h>

int main(void) {
    static const char response[] = "HTTP/1.1 200 OK\r\ncontent-length: 2\r\n\r\nok";
    const char *port = getenv("PORT");
    struct sockaddr_in address = {
        .sin_family = AF_INET,
        .sin_port = htons(port ? atoi(port) : 0),
        .sin_addr.s_addr = htonl(INADDR_LOOPBACK),
    };
    int listener = socket(AF_INET, SOCK_STREAM, 0);
    if (bind(listener, (struct sockaddr *)&address, sizeof address) || listen(listener, 8)) return 1;
    for (;;) {
        char request[4096];
        int client = accept(listener, NULL, NULL);
        if (read(client, request, sizeof request) > 0) {
            send(client, response, sizeof response - 1, MSG_NOSIGNAL);
        }
        close(client);
    }
}
