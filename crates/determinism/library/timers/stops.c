// Replaces `sigaction`, to notice the signal that stops an app with agreed timers. A server's shutdown waits for
// timers, and in a pod the kubelet sends that signal without telling the sidecar.
#include "../process/symbols.h"
#include "timers.h"

typedef void handler(int number, siginfo_t *about, void *context);

static handler *_Atomic handlers[SIGTERM + 1];

static void begin_stop(int number, siginfo_t *about, void *context) {
    note_stop();
    handlers[number](number, about, context);
}

/// The JVM prints its threads on SIGQUIT, and goes on.
static int stops_app(int number) {
    return number == SIGTERM || number == SIGINT || (number == SIGQUIT && !(has_agreed_timers() & JAVA));
}

WRAP(int, sigaction, int number, const struct sigaction *new, struct sigaction *old) {
    if (!has_agreed_timers() || !stops_app(number)) return ORIGINAL(sigaction)(number, new, old);
    handler *previous = handlers[number];
    struct sigaction copy;
    if (new && new->sa_handler != SIG_DFL && new->sa_handler != SIG_IGN && new->sa_sigaction != begin_stop) {
        copy = *new;
        handlers[number] = new->sa_sigaction;
        copy.sa_sigaction = begin_stop;
        new = &copy;
    }
    int result = ORIGINAL(sigaction)(number, new, old);
    if (!result && old && old->sa_sigaction == begin_stop) old->sa_sigaction = previous;
    return result;
}
