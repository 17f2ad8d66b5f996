// The command line of byz-launch.
#include "launcher.h"

int run(char **arguments) {
    // These two are for the library and for `byz`.
    if (arguments[0] && arguments[1]) {
        if (!strcmp(arguments[0], "--check"))
            return check(arguments[1], arguments[2] ? parse_decimal(arguments[2]) : LAUNCHER);
        if (!strcmp(arguments[0], "--exec") && arguments[2]) execute(arguments[1], arguments + 2, LENIENT);
    }
    char **options = arguments;
    while (arguments[0] && arguments[1] && !strcmp(arguments[0], "--empty")) arguments += 2;
    const char *socket = NULL;
    int is_reader = arguments[0] && !strcmp(arguments[0], "--reader");
    if (arguments[0] && arguments[1] && (is_reader || !strcmp(arguments[0], "--control"))) {
        socket = arguments[1];
        arguments += 2;
    }
    if (!arguments[0] || strcmp(arguments[0], "--") || !arguments[1])
        FAIL(EXIT_USAGE, "usage: byz-launch [--empty DIRECTORY]... [--control SOCKET | --reader SOCKET] "
                         "-- COMMAND [ARGUMENT...]");
    if (socket) return supervise(socket, is_reader, options, arguments + 1);
    empty_scratch(options);
    launch(arguments + 1, STRICT);
}
