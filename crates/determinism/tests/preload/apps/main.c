#include <pthread.h>
#include <sys/random.h>
#include <sys/socket.h>
#include <sys/wait.h>
#ifdef __GLIBC__
#include <gnu/libc-version.h>
#endif

#include "app.h"

static void show_moment(void) {
    uint64_t drawn;
    CHECK(getrandom(&drawn, sizeof drawn, 0) == sizeof drawn);
    printf("%ld %016lx", now(CLOCK_REALTIME), (unsigned long)__builtin_bswap64(drawn));
}

static void show_moment_in_thread(void) {
    pthread_t thread;
    CHECK(!pthread_create(&thread, NULL, (void *)show_moment, NULL) && !pthread_join(thread, NULL));
}

static void show_libraries(void) {
#ifdef __GLIBC__
    printf("glibc-%s", gnu_get_libc_version());
#endif
    FILE *maps = fopen("/proc/self/maps", "r");
    for (char line[4096]; fgets(line, sizeof line, maps);)
        if (strchr(line, '/')) printf(" %s", strtok(strrchr(line, '/') + 1, "\n"));
    fclose(maps);
}

static void run_child(const char *program) {
    if (vfork() == 0) execl(program, program, "once", NULL), _exit(1);
    wait(NULL);
}

/// What an entrypoint does before it becomes the app.
static void close_and_exec(const char *program) {
    close_descriptors();
    execl(program, program, NULL);
}

/// Leaves a process behind that lives until the input ends.
static void leave_orphan(void) {
    char byte;
    if (fork() == 0) _exit(read(0, &byte, 1) < 0);
}

static void run(const char *program, const char *line) {
    char name[32] = "", first[256] = "", second[256] = "", third[32] = "";
    sscanf(line, "%31s %255s %255s %31s", name, first, second, third);
    if (is(name, "child")) return run_child(program);
    if (is(name, "exec")) close_and_exec(program);
    else if (is(name, "orphan")) leave_orphan();
    else if (is(name, "moment")) show_moment();
    else if (is(name, "libraries")) show_libraries();
    else if (is(name, "receive")) receive(first, atoi(second), is(third, "marked"));
    else if (is(name, "oddly")) receive_oddly();
    else if (is(name, "wait")) wait_for(first, atol(second));
    else if (is(name, "work")) work(first, atol(second));
    else if (is(name, "measure")) measure(first, atol(second));
    else if (is(name, "clocks")) show_clocks(atol(first));
    else if (is(name, "doze")) doze(atol(first));
    else if (is(name, "later")) work_on(first);
    else if (is(name, "wake")) wake();
    else if (is(name, "write")) write_file(first, second);
    else if (is(name, "times")) show_times(first);
    else if (is(name, "identity")) show_identity(first);
    else if (is(name, "check")) check_identity(first, second);
    else if (is(name, "space")) show_space();
    else if (is(name, "temporary")) show_temporary(first, second);
    else if (is(name, "device")) show_device(first);
    else if (is(name, "chroot")) enter_jail(first);
    else if (is(name, "fork")) continue_in_child();
    else if (is(name, "close")) close_descriptors();
    else if (is(name, "shell")) start_shell(first);
    else if (is(name, "thread")) show_moment_in_thread();
    else if (is(name, "beside")) draw_beside(first);
    else if (is(name, "listen")) listen_on(first, second);
    else if (is(name, "bind")) bind_to(first, second, third);
    else if (is(name, "dial")) dial(first, second, is(third, "udp") ? SOCK_DGRAM : SOCK_STREAM);
    else if (is(name, "unix")) use_unix(first, second);
    else if (is(name, "again")) send_again();
    else if (is(name, "peer")) show_peer();
    else if (is(name, "host")) show_host();
    else if (is(name, "accept")) try_accept(first, second);
    else if (is(name, "lend")) lend_input();
    else CHECK(!"a known command");
    printf("\n");
    fflush(stdout);
}

int main(int count, char **arguments) {
    if (count > 2) return write_file(arguments[1], arguments[2]), 0;
    run(arguments[0], "moment");
    char input[1024];
    for (ssize_t length; count == 1 && (length = read(0, input, sizeof input - 1)) > 0;) {
        input[length - 1] = 0;
        char *last = strrchr(input, '\n');
        run(arguments[0], last ? last + 1 : input);
    }
    return 0;
}
