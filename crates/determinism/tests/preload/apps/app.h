// The test app: an ordinary program that runs one command for each line of its input.
#pragma once
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#define CHECK(condition)                                                        \
    do {                                                                        \
        if (!(condition)) {                                                     \
            printf("failed at %s:%d: %s\n", __FILE__, __LINE__, #condition);    \
            exit(1);                                                            \
        }                                                                       \
    } while (0)

static inline int is(const char *word, const char *other) { return !strcmp(word, other); }

static inline long ms_of(struct timespec time) { return time.tv_sec * 1000 + time.tv_nsec / 1000000; }

static inline long now(clockid_t clock) {
    struct timespec at;
    clock_gettime(clock, &at);
    return ms_of(at);
}

// Each prints its result without a line end.
void receive(const char *call, unsigned seed, int has_marker);
void receive_oddly(void);
void wait_for(const char *how, long ms);
void work(const char *how, long ms);
void wake(void);
void measure(const char *how, long ms);
void show_clocks(long ms);
void doze(long ms);
void work_on(const char *where);
void write_file(const char *how, const char *path);
void show_times(const char *path);
void show_identity(const char *path);
void check_identity(const char *what, const char *path);
void show_space(void);
void show_temporary(const char *how, const char *template);
void show_device(const char *how);
void enter_jail(const char *path);
void continue_in_child(void);
void close_descriptors(void);
void start_shell(const char *how);
void draw_beside(const char *what);
void bind_to(const char *host, const char *port, const char *how);
void listen_on(const char *host, const char *port);
void show_host(void);
void use_unix(const char *how, const char *name);
void dial(const char *host, const char *port, int type);
void send_again(void);
void show_peer(void);
void try_accept(const char *who, const char *where);
void lend_input(void);
