// Tests the ELF and Go parsers. Usage: parsers SEED ROUNDS
//
// Each round generates a Go program, checks that the parsers find what was put there, and then damages
// it. LLVMFuzzerTestOneInput is also the fuzz target: compile with -DFUZZ and link libFuzzer.
// The option -I names the directory of the processor whose programs are parsed.
#include <assert.h>
#include <elf.h>
#include <stdio.h>
#include <stdlib.h>

#include "../../../launcher/go.c"
#include "../../../launcher/go_time.c"
#include "../../../library/common/elf.c"
#include "code.c"

// PROLOGUE has a stack check, whose branch goes GROW bytes past the start, and opens a frame. SHIFT adds
// 2682288000 and shifts the sum right, by the number in its byte at SHIFT_AT.
#if GO_OLDEST < GO_WITH_RAND
static const char PROLOGUE[] = "\x49\x3b\x66\x10\x76\x13\x55\x48\x89\xe5\x48\x83\xec\x18";
static const char SHIFT[] = "\xba\x80\x77\xe0\x9f\x48\x01\xd0\x48\xc1\xe8\x21";
enum { GROW = 25, SHIFT_AT = 11 };
#else
static const uint32_t PROLOGUE[] = {0xf9400b90, 0xeb3063ff, 0x540000a9, 0xf81a0ffe};
static const uint32_t SHIFT[] = {0xd28ef004, 0xf2b3fc04, 0x8b000084, 0xd361fc85};
enum { GROW = 28, SHIFT_AT = 14 };
#endif

static void check_time_within(const struct go_time *time, struct section text) {
    for (int i = 0; i < time->shift_count; i++)
        assert(*slice(text.content, time->shifts[i] - text.address, 1).start == ((const uint8_t *)SHIFT)[SHIFT_AT]);
    for (int i = 0; i < time->count; i++) {
        const struct prologue *moved = &time->functions[i].prologue;
        if (!moved->length) continue;
        assert(moved->branch < moved->rest && moved->rest <= moved->length && moved->length >= JUMP_LENGTH);
        struct bytes code = slice(text.content, time->functions[i].code.start - text.address, moved->length);
        assert(moved->length <= MAX_PROLOGUE && !memcmp(code.start, moved->code, moved->length));
        struct code detour = {0};
        append_call(&detour, SLEEPS, 0), append_skip(&detour), append_jump(&detour, 0), append_jump(&detour, 0);
        assert(detour.length + moved->length - (moved->rest - moved->branch) <= sizeof detour.bytes);
    }
}

/// Whatever the input, nothing outside it is read, and only code in the file would be replaced.
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t length) {
    struct bytes file = {data, length};
    struct go_program go;
    inspect_program(file);
    is_in_fips_mode(file, NULL);
    enum go_result result = inspect_go(file, &go);
    assert(go.caller_count <= MAX_CALLERS && !go.version[sizeof go.version - 1]);
    if (result != GO_SUPPORTED) return 0;
    struct section text = find_section(file, ".text");
    uint64_t replaced[3 + MAX_GENERATORS] = {go.syscall, go.hash_keys, go.maybe_read_byte};
    memcpy(replaced + 3, go.generators, sizeof go.generators);
    for (int i = 0; i < 3 + MAX_GENERATORS; i++)
        assert(!replaced[i] || slice(text.content, replaced[i] - text.address, JUMP_LENGTH).start);
    for (int i = 0; i < go.product_count; i++)
        assert(slice(text.content, go.products[i] - text.address, PRODUCT_LENGTH).start[1] == 0xf7);
    assert(!memcmp(text.content.start + (go.syscall - text.address), SYSCALL_CODE, sizeof SYSCALL_CODE));
    check_time_within(&go.time, text);
    return 0;
}

#ifndef FUZZ
enum { FUNCTIONS = 10, SYSCALL = 1, RAND = 2, MAIN = 3, KEYS = 4, MATH = 5, MAP = 7, SLEEP = 8, NOW = 9 };

static const char NAMES[FUNCTIONS][40] = {
    "first", "internal/runtime/syscall.Syscall6", "runtime.rand", "runtime.main",
    "runtime.random", "math/rand.(*Rand).Int", "math/rand/v2.Int", "math/random.Int",
    "time.Sleep", "time.Now",
};
static const char SECTION_NAMES[5][24] = {"", ".shstrtab", ".text", ".go.buildinfo", ".gopclntab"};

struct table {
    struct table_header header;
    struct table_entry entries[FUNCTIONS + 1];
    uint32_t records[FUNCTIONS][2];
    char names[FUNCTIONS][40];
};

struct sample {
    Elf64_Ehdr header;
    Elf64_Phdr segment;
    Elf64_Shdr sections[5];
    char section_names[5][24], info[48];
    struct table table;
    uint8_t text[1024];
};

#define AT(field) offsetof(struct sample, field)
#define SECTION(index, field) \
    (Elf64_Shdr){.sh_name = 24 * index, .sh_offset = AT(field), .sh_size = sizeof out->field}

/// Returns the address of the first function.
static uint64_t generate(struct sample *out, int minor) {
    *out = (struct sample){
        .header = {.e_ident = ELFMAG "\2\1", .e_type = ET_EXEC, .e_phoff = AT(segment), .e_phnum = 1,
                   .e_shoff = AT(sections), .e_shnum = 5, .e_shstrndx = 1},
        .segment.p_type = rand() % 2 ? PT_INTERP : PT_DYNAMIC,
        .sections = {{0}, SECTION(1, section_names), SECTION(2, text), SECTION(3, info), SECTION(4, table)},
        .info = "\xff Go buildinf:\x08\x02",
        .table.header = {.functions = FUNCTIONS, .names = offsetof(struct table, names),
                         .entries = offsetof(struct table, entries)},
    };
    memcpy(out->section_names, SECTION_NAMES, sizeof SECTION_NAMES);
    if (rand() % 2) strcpy(out->section_names[4], ".data.rel.ro");
    out->info[32] = sprintf(out->info + 33, "go1.%d.%d", minor, rand() % 20);
    memcpy(&out->table.header.magic, minor < 20 ? TABLE_MAGIC_BEFORE_1_20 : TABLE_MAGIC, sizeof TABLE_MAGIC);
    memcpy(out->table.names, NAMES, sizeof NAMES);
    if (minor < GO_WITH_RAND) {
        strcpy(out->table.names[RAND], "runtime.fastrand");
        strcpy(out->table.names[KEYS], "runtime.getRandomData");
        strcpy(out->table.names[MAP], "runtime.mapiterinit");
    }
    struct table_entry *entries = out->table.entries;
    for (int i = 0; i < FUNCTIONS; i++) {
        entries[i].record = sizeof out->table.entries + 8 * i;
        entries[i + 1].code = entries[i].code + 56 + rand() % 32 / INSTRUCTION_UNIT * INSTRUCTION_UNIT;
        out->table.records[i][1] = 40 * i;
    }
    int c_code = rand() % 128;
    memcpy(out->text + c_code + entries[SYSCALL].code, SYSCALL_CODE, sizeof SYSCALL_CODE);
#if GO_OLDEST < GO_WITH_RAND
    memcpy(out->text + c_code + entries[MAP].code, GENERATOR_CONSTANT, sizeof GENERATOR_CONSTANT);
    memcpy(out->text + c_code + entries[MAP].code + 20, "\x48\xf7\xe6", PRODUCT_LENGTH);
#endif
    memcpy(out->text + c_code + entries[SLEEP].code, PROLOGUE, sizeof PROLOGUE);
    memcpy(out->text + c_code + entries[NOW].code, SHIFT, sizeof SHIFT);
    return (out->sections[2].sh_addr = rand()) + c_code;
}

static void check_intact(const struct sample *sample, int minor, uint64_t first) {
    struct bytes file = {(const uint8_t *)sample, sizeof *sample};
    struct program program = inspect_program(file);
    assert(program.kind == PROGRAM_GO && program.has_loader == (sample->segment.p_type == PT_INTERP));
    struct go_program go;
    int is_tested = minor >= GO_OLDEST && minor <= GO_NEWEST;
    assert(inspect_go(file, &go) == (is_tested ? GO_SUPPORTED : GO_UNTESTED));
    assert(!strcmp(go.version, sample->info + 33));
    if (!is_tested) return;
    const struct table_entry *entries = sample->table.entries;
    assert(go.syscall == first + entries[SYSCALL].code && go.generators[0] == first + entries[RAND].code);
    assert(go.main.start == first + entries[MAIN].code && go.generator_count == 1);
    int is_earlier = minor < GO_WITH_RAND;
    assert(go.hash_keys == (is_earlier ? first + entries[KEYS].code : 0) && go.product_count == is_earlier);
    assert(!is_earlier || go.products[0] == first + entries[MAP].code + 20);
    assert(go.caller_count == 1 + is_earlier && go.callers[0].purpose == FOR_MATH);
    assert(go.callers[0].code.start == first + entries[MATH].code);
    assert(go.callers[0].code.end == first + entries[MATH + 2].code);
    assert(go.time.is_recognized && go.time.count == 2 && go.time.shift_count == 1);
    assert(go.time.functions[0].prologue.grow == first + entries[SLEEP].code + GROW);
    assert(go.time.shifts[0] == first + entries[NOW].code + SHIFT_AT);
}

/// The copy has exactly its length, so that the sanitizer sees any read beyond it.
static void check_damaged(const struct sample *sample) {
    size_t length = rand() % 8 ? sizeof *sample : 8 + rand() % (sizeof *sample - 8);
    uint8_t *copy = memcpy(malloc(length), sample, length);
    for (int changes = 1 + rand() % 4; changes; changes--) {
        uint64_t values[] = {0, -1ULL, -8ULL, 1ULL << 63, length - rand() % 16, rand() % 256, rand()};
        size_t at = rand() % (length - 7) / 4 * 4 % (rand() % 4 ? AT(text) : length);
        memcpy(copy + at, &values[rand() % 7], 1 << rand() % 4);
    }
    LLVMFuzzerTestOneInput(copy, length);
    free(copy);
}

/// With a third argument, also writes a valid sample there, for the fuzzer to start from.
int main(int count, char **arguments) {
    struct sample sample;
    srand(atoi(arguments[1]));
    for (int rounds = atoi(arguments[2]); rounds; rounds--) {
        int minor = GO_OLDEST - 1 + rand() % (GO_NEWEST - GO_OLDEST + 3);
        check_intact(&sample, minor, generate(&sample, minor));
        check_damaged(&sample);
    }
    if (count < 4) return 0;
    generate(&sample, GO_OLDEST);
    FILE *file = fopen(arguments[3], "w");
    return !file || fwrite(&sample, sizeof sample, 1, file) != 1 || fclose(file);
}
#endif
