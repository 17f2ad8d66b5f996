// Finds the loaded program or library that contains an address, and examines its segments.
#include "callers.h"

#include <link.h>
#include <stdint.h>
#include <string.h>

#include "symbols.h"

struct search {
    uintptr_t address;
    struct dl_phdr_info found;
};

static int visit(struct dl_phdr_info *object, size_t size, void *argument) {
    struct search *search = argument;
    for (int i = 0; i < object->dlpi_phnum; i++) {
        const Elf64_Phdr *part = &object->dlpi_phdr[i];
        if (part->p_type != PT_LOAD || search->address - object->dlpi_addr - part->p_vaddr >= part->p_memsz) continue;
        memcpy(&search->found, object, size < sizeof *object ? size : sizeof *object);
        return 1;
    }
    return 0;
}

/// Returns the loaded object that contains `address`, or one without segments if there is none.
static struct dl_phdr_info object_at(void *address) {
    struct search search = {.address = (uintptr_t)address};
    dl_iterate_phdr(visit, &search);
    return search.found;
}

int object_has_text(void *caller, const char *text) {
    struct dl_phdr_info object = object_at(caller);
    // Constants are usually in the last segment that is not writable.
    for (int i = object.dlpi_phnum - 1; i >= 0; i--) {
        const Elf64_Phdr *part = &object.dlpi_phdr[i];
        if (part->p_type != PT_LOAD || (part->p_flags & (PF_R | PF_W)) != PF_R) continue;
        if (memmem((void *)(object.dlpi_addr + part->p_vaddr), part->p_filesz, text, strlen(text))) return 1;
    }
    return 0;
}

int object_exports(void *caller, const char *name) {
    struct dl_phdr_info object = object_at(caller);
    return defines(&object, name);
}

void *thread_storage(void *caller, unsigned long *size) {
    struct dl_phdr_info object = object_at(caller);
    for (int i = 0; i < object.dlpi_phnum; i++)
        if (object.dlpi_phdr[i].p_type == PT_TLS) return *size = object.dlpi_phdr[i].p_memsz, object.dlpi_tls_data;
    return NULL;
}
