// Threads that draw random numbers: on a timer, or for a request that another thread has read.
#include <pthread.h>
#include <semaphore.h>
#include <sys/random.h>

#include "app.h"

static _Atomic long ticks;
static sem_t work_given, work_done;

static unsigned long number(unsigned flags) {
    unsigned long drawn;
    CHECK(getrandom(&drawn, sizeof drawn, flags) == sizeof drawn);
    return drawn;
}

static void *tick(void *unused) {
    for (;; ticks++) usleep(2000), number(0);
}

static void *serve(void *unused) {
    for (;;) {
        sem_wait(&work_given);
        for (int i = 0; i < 3; i++) usleep(1000);
        printf("%lu", number(0));
        sem_post(&work_done);
    }
}

static void *seed_hash_maps(void *unused) {
    enum { INSECURE = 4 };
    return (void *)number(INSECURE);
}

static void await_ticks(void) {
    for (long end = ticks + 5; ticks < end;) usleep(1000);
}

void draw_beside(const char *what) {
    static pthread_t timer, worker;
    pthread_t seeder;
    if (is(what, "timer")) {
        if (!timer) CHECK(!pthread_create(&timer, NULL, tick, NULL));
        await_ticks();
    } else if (is(what, "seeder")) {
        CHECK(!pthread_create(&seeder, NULL, seed_hash_maps, NULL) && !pthread_join(seeder, NULL));
    } else if (is(what, "identifier")) {
        char identifier[10];
        CHECK(getrandom(identifier, sizeof identifier, 0) == sizeof identifier);
    } else if (is(what, "worker")) {
        if (!worker) {
            sem_init(&work_given, 0, 0), sem_init(&work_done, 0, 0);
            CHECK(!pthread_create(&worker, NULL, serve, NULL));
        }
        usleep(20000);
        sem_post(&work_given), sem_wait(&work_done);
        return;
    }
    printf("%lu", number(0));
}
