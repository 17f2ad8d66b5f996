// Writes a file after a wait, as a handler or a timer does.
#include <poll.h>
#include <pthread.h>
#include <sys/stat.h>

#include "app.h"

static const char *saved;

static void *sleep_and_save(void *ms) {
    if (ms) usleep((long)ms * 1000);
    return write_file("write", saved), NULL;
}

static void save_in_thread(long ms) {
    pthread_t thread;
    CHECK(!pthread_create(&thread, NULL, sleep_and_save, (void *)ms) && !pthread_join(thread, NULL));
}

/// Prints the nanoseconds within the millisecond of the file's time.
void save_after(const char *who, const char *path) {
    saved = path;
    if (is(who, "handler")) sleep_and_save((void *)100);
    else if (is(who, "timer")) save_in_thread(100);
    else if (is(who, "retry")) save_in_thread(5);
    else if (is(who, "worker")) save_in_thread(0);
    else if (is(who, "loop") && !poll(&(struct pollfd){0, POLLIN}, 1, 100)) save_in_thread(0);
    else CHECK(!"a known writer");
    struct stat about;
    CHECK(!stat(path, &about));
    printf("%ld", about.st_mtim.tv_nsec % 1000000);
}
