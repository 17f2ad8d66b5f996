// Executes an administrator's command, which the sidecar has put into files beside its control socket.

#include <fcntl.h>

#include "launcher.h"

// The limits of `Command` in byzantine-config, with a zero byte after each word.
enum { MAX_WORDS = 1024, MAX_BYTES = 65536 + MAX_WORDS };

static long open_beside(const char *socket, const char *ending, int flags) {
    char path[PATH_MAX];
    JOIN(path, socket, ending);
    long file = SYSTEM(openat, AT_FDCWD, path, flags);
    if (file < 0) FAIL(EXIT_SETUP, "cannot open ", path, ": ", error_text(file));
    return file;
}

static void redirect(long target, const char *socket, const char *ending, int flags) {
    long file = open_beside(socket, ending, flags);
    if (file == target) return;
    long error = SYSTEM(dup3, file, target, 0);
    if (error < 0) FAIL(EXIT_SETUP, "cannot redirect the command: ", error_text(error));
    SYSTEM(close, file);
}

void launch_command(const char *socket) {
    redirect(2, socket, ".errors", O_WRONLY);
    redirect(1, socket, ".output", O_WRONLY);
    redirect(0, socket, ".input", O_RDONLY);
    char text[MAX_BYTES], *words[MAX_WORDS + 1];
    long length = SYSTEM(read, open_beside(socket, ".command", O_RDONLY | O_CLOEXEC), text, sizeof text);
    if (length <= 0 || text[length - 1]) FAIL(EXIT_SETUP, "cannot read the command");
    int count = 0;
    for (char *word = text; word < text + length && count < MAX_WORDS; word += strlen(word) + 1) words[count++] = word;
    words[count] = NULL;
    launch(words, STRICT);
}
