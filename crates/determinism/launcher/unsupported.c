// Stands in for the directory x86_64 on other architectures.
#include "launcher.h"

const char *provide(struct bytes file, const struct program *program, struct page *page, int behavior) {
    (void)file, (void)program, (void)page, (void)behavior;
    return "Go and static programs are supported on x86-64 only";
}

const char *shortfall(struct bytes file, const struct program *program) {
    (void)file, (void)program;
    return NULL;
}
