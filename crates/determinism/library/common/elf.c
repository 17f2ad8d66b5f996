// Parses ELF files to recognize Go and static programs. Only the parts that are used must be valid, because
// packaging tools damage others.
#include <elf.h>
#include <string.h>

#include "executable.h"

static int read_header(struct bytes file, Elf64_Ehdr *header) {
    return READ_AT(file, 0, header) && !memcmp(header->e_ident, ELFMAG, SELFMAG) &&
           header->e_ident[EI_CLASS] == ELFCLASS64 && header->e_ident[EI_DATA] == ELFDATA2LSB &&
           (header->e_type == ET_EXEC || header->e_type == ET_DYN);
}

struct section find_section(struct bytes file, const char *name) {
    Elf64_Ehdr header;
    Elf64_Shdr entry;
    if (!read_header(file, &header)) return (struct section){0};
    struct bytes table = slice(file, header.e_shoff, header.e_shnum * sizeof entry);
    if (!READ_AT(table, header.e_shstrndx * sizeof entry, &entry)) return (struct section){0};
    struct bytes names = slice(file, entry.sh_offset, entry.sh_size);
    for (size_t at = 0; READ_AT(table, at, &entry); at += sizeof entry) {
        struct bytes own = slice(names, entry.sh_name, strlen(name) + 1);
        if (own.start && !memcmp(own.start, name, own.length) && entry.sh_type != SHT_NOBITS)
            return (struct section){slice(file, entry.sh_offset, entry.sh_size), entry.sh_addr};
    }
    return (struct section){0};
}

static int is_marked_pie(struct bytes dynamic) {
    Elf64_Dyn entry;
    for (size_t at = 0; READ_AT(dynamic, at, &entry) && entry.d_tag != DT_NULL; at += sizeof entry)
        if (entry.d_tag == DT_FLAGS_1) return (entry.d_un.d_val & DF_1_PIE) != 0;
    return 0;
}

struct program inspect_program(struct bytes file) {
    Elf64_Ehdr header;
    Elf64_Phdr entry;
    if (!read_header(file, &header)) return (struct program){0};
    struct program program = {.machine = header.e_machine, .entry = header.e_entry};
    struct bytes table = slice(file, header.e_phoff, header.e_phnum * sizeof entry);
    if (!table.length) return program;
    // The loader itself can be executed and has no loader, but is not marked as a program.
    int is_program = header.e_type == ET_EXEC;
    for (size_t at = 0; READ_AT(table, at, &entry); at += sizeof entry) {
        if (entry.p_type == PT_INTERP) program.has_loader = 1;
        if (entry.p_type == PT_DYNAMIC)
            is_program |= is_marked_pie(slice(file, entry.p_offset, entry.p_filesz));
    }
    if (find_section(file, ".go.buildinfo").content.length ||
        find_section(file, ".gopclntab").content.length)
        program.kind = PROGRAM_GO;
    else if (is_program && !program.has_loader)
        program.kind = PROGRAM_STATIC;
    return program;
}
