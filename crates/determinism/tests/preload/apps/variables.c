// A libFuzzer target for the search of an app's variables. Its property test is in parsers.c.
#include "../../../library/common/database_variables.c"
#include "app.h"

int LLVMFuzzerTestOneInput(const char *data, size_t size) {
    uint16_t port;
    if (size < sizeof port) return 0;
    memcpy(&port, data, sizeof port);
    char *variable = strndup(data + sizeof port, size - sizeof port), digits[8];
    sprintf(digits, "%u", port);
    CHECK(!names_database((char *[]){variable, NULL}, port) || !port || strstr(variable, digits));
    free(variable);
    return 0;
}
