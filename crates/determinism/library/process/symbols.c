// Finds the functions that this library replaces, in the symbol tables of the loaded libraries.
//
// `dlsym` cannot do this everywhere. Before glibc 2.34 it is in libdl.so.2, which a program need not
// load and which minimal images omit. Before 2.36, `dlsym(RTLD_NEXT)` returns the oldest version of
// a symbol, such as a `pthread_cond_timedwait` for another layout of `pthread_cond_t`.
#include "symbols.h"

#include <errno.h>
#include <link.h>
#include <stdint.h>
#include <string.h>
#include <sys/auxv.h>

/// The dynamic symbols of one loaded object.
struct table {
    const Elf64_Sym *symbols;
    const char *names;
    const uint16_t *versions;
    const uint32_t *gnu_hash, *sysv_hash;
};

struct search {
    const char *name;
    int skipping;         // skip the objects up to and including this library
    int any_version;      // also accept versions that are kept only for old programs
    const Elf64_Sym *symbol;
    uintptr_t base;
};

extern Elf64_Dyn _DYNAMIC[] __attribute__((visibility("hidden")));

static const Elf64_Dyn *dynamic_section(const struct dl_phdr_info *object) {
    for (int i = 0; i < object->dlpi_phnum; i++) {
        const Elf64_Phdr *header = &object->dlpi_phdr[i];
        if (header->p_type == PT_DYNAMIC) return (void *)(object->dlpi_addr + header->p_vaddr);
    }
    return NULL;
}

static struct table table_of(const Elf64_Dyn *entry, uintptr_t base) {
    struct table table = {0};
    for (; entry->d_tag != DT_NULL; entry++) {
        // glibc relocates these addresses in place; musl does not.
        uintptr_t value = entry->d_un.d_ptr;
        const void *address = (void *)(value < base ? base + value : value);
        if (entry->d_tag == DT_SYMTAB) table.symbols = address;
        if (entry->d_tag == DT_STRTAB) table.names = address;
        if (entry->d_tag == DT_VERSYM) table.versions = address;
        if (entry->d_tag == DT_GNU_HASH) table.gnu_hash = address;
        if (entry->d_tag == DT_HASH) table.sysv_hash = address;
    }
    return table;
}

static int matches(const struct table *table, uint32_t index, const struct search *search) {
    enum { NOT_DEFAULT = 0x8000 };
    const Elf64_Sym *symbol = &table->symbols[index];
    if (symbol->st_shndx == SHN_UNDEF || ELF64_ST_BIND(symbol->st_info) == STB_LOCAL) return 0;
    if (table->versions && table->versions[index] & NOT_DEFAULT && !search->any_version) return 0;
    return !strcmp(table->names + symbol->st_name, search->name);
}

/// The index of the symbol, or 0.
static uint32_t by_gnu_hash(const struct table *table, const struct search *search) {
    uint32_t hash = 5381;
    for (const char *c = search->name; *c; c++) hash = hash * 33 + (uint8_t)*c;
    uint32_t count = table->gnu_hash[0], first = table->gnu_hash[1];
    const uint32_t *buckets = table->gnu_hash + 4 + 2 * table->gnu_hash[2], *chain = buckets + count;
    for (uint32_t index = count ? buckets[hash % count] : 0; index; index++) {
        uint32_t link = chain[index - first];
        if ((link | 1) == (hash | 1) && matches(table, index, search)) return index;
        if (link & 1) break;
    }
    return 0;
}

/// The index of the symbol, or 0.
static uint32_t by_sysv_hash(const struct table *table, const struct search *search) {
    uint32_t hash = 0;
    for (const char *c = search->name; *c; c++) {
        hash = (hash << 4) + (uint8_t)*c;
        hash = (hash ^ (hash >> 24 & 0xf0)) & 0x0fffffff;
    }
    uint32_t count = table->sysv_hash[0];
    const uint32_t *buckets = table->sysv_hash + 2, *chain = buckets + count;
    uint32_t index = count ? buckets[hash % count] : 0;
    while (index && !matches(table, index, search)) index = chain[index];
    return index;
}

static int visit(struct dl_phdr_info *object, size_t size, void *argument) {
    (void)size;
    struct search *search = argument;
    const Elf64_Dyn *dynamic = dynamic_section(object);
    if (search->skipping) {
        search->skipping = dynamic != _DYNAMIC;
        return 0;
    }
    // The kernel's vDSO has functions with the C library's names but another calling convention.
    if (!dynamic || object->dlpi_addr == getauxval(AT_SYSINFO_EHDR)) return 0;
    struct table table = table_of(dynamic, object->dlpi_addr);
    if (!table.symbols || !table.names || !(table.gnu_hash || table.sysv_hash)) return 0;
    uint32_t index = table.gnu_hash ? by_gnu_hash(&table, search) : by_sysv_hash(&table, search);
    if (!index) return 0;
    search->symbol = &table.symbols[index];
    search->base = object->dlpi_addr;
    return 1;
}

static void *find(struct search search) {
    int error = errno;
    void *address = NULL;
    if (dl_iterate_phdr(visit, &search)) {
        address = (void *)(search.base + search.symbol->st_value);
        if (ELF64_ST_TYPE(search.symbol->st_info) == STT_GNU_IFUNC)
            address = ((void *(*)(unsigned long))address)(getauxval(AT_HWCAP));
    }
    errno = error;
    return address;
}

void *find_anywhere(const char *name) { return find((struct search){.name = name}); }

int defines(struct dl_phdr_info *object, const char *name) { return visit(object, 0, &(struct search){.name = name}); }

void *find_variable(const char *name, unsigned long *size) {
    struct search search = {.name = name};
    if (!dl_iterate_phdr(visit, &search)) return NULL;
    *size = search.symbol->st_size;
    return (void *)(search.base + search.symbol->st_value);
}

void *resolve(struct original *original) {
    struct search search = {.name = original->name, .skipping = 1};
    void *address = find(search);
    search.any_version = 1;
    return original->address = address ? address : find(search);
}

void resolve_all(void) {
    extern struct original __start_originals[] __attribute__((visibility("hidden")));
    extern struct original __stop_originals[] __attribute__((visibility("hidden")));
    for (struct original *entry = __start_originals; entry < __stop_originals; entry++)
        if (!entry->address) resolve(entry);
}

static int is_own(struct dl_phdr_info *object, size_t size, void *path) {
    (void)size;
    *(const char **)path = object->dlpi_name;
    return dynamic_section(object) == _DYNAMIC;
}

const char *own_path(void) {
    const char *path;
    return dl_iterate_phdr(is_own, &path) ? path : NULL;
}

/// Removes RTLD_DEEPBIND, with which PHP's extensions would see the C library before this library. The call
/// must stay a tail call, because the C library looks at the caller's address.
WRAP(void *, dlopen, const char *path, int flags) {
    enum { DEEPBIND = 8 };
    __auto_type original = ORIGINAL(dlopen);
    return original ? original(path, flags & ~DEEPBIND) : NULL;
}
