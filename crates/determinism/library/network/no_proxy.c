// Adds the upstreams' addresses to `no_proxy`. Many clients send even a request for loopback to the proxy in
// `http_proxy`, which would get each outcall from every replica and every replay.
#include <stdlib.h>
#include <string.h>

#include "../common/upstreams.h"
#include "../process/shared_page.h"

/// Returns the variable's value, or NULL if it is empty or unset.
static const char *list_in(const char *name) {
    const char *list = getenv(name);
    return list && *list ? list : NULL;
}

/// Sets a variable to `list`, which may be NULL, followed by `hosts`, which begins with a comma.
static void extend(const char *name, const char *list, const char *hosts) {
    if (!list) return (void)setenv(name, hosts + 1, 1);
    size_t length = strlen(list), more = strlen(hosts);
    const char *own = length + 1 >= more ? list + length + 1 - more : NULL;
    // A child process has them already.
    int has_all = !strcmp(list, "*") || (own && !strcmp(own, hosts + 1) && (own == list || own[-1] == ','));
    char *joined = malloc(length + more + 1);
    if (!joined) return;
    strcpy(joined, list);
    if (!has_all) strcpy(joined + length, hosts);
    setenv(name, joined, 1);
    free(joined);
}

__attribute__((constructor)) static void exempt_upstreams(void) {
    static const char entry[] = ",127.0.0.1";
    char hosts[UPSTREAMS * (sizeof entry - 1) + 1] = "", *end = hosts;
    if (!shared_with(UPSTREAM_HOSTS) || !upstreams) return;
    for (int i = 0; i < UPSTREAMS && upstreams->ports[i].seen; i++, end += sizeof entry - 1) {
        memcpy(end, entry, sizeof entry);
        spell_upstream_host(end + 1, i);
    }
    if (!*hosts) return;
    // A client may read either of the two, so each has what the user has exempted.
    extend("no_proxy", list_in("no_proxy") ? list_in("no_proxy") : list_in("NO_PROXY"), hosts);
    extend("NO_PROXY", list_in("NO_PROXY") ? list_in("NO_PROXY") : list_in("no_proxy"), hosts);
}
