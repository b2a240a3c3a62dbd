/* Decodes as much of an x86-64 instruction as is needed to find its kind and its operands. */
#include <sys/ptrace.h>

#include "harness/kernel/tracing/tracing.h"

#define INSTRUCTION_BYTES_MAX 32 /* more than the decoder can read, whatever the bytes are */
#define PREFIXES_MAX 14
#define REX_B 1u /* extends the base register */
#define REX_X 2u /* extends the index register */
#define REX_R 4u /* extends the other register */
#define REX_W 8u /* selects operands of 8 bytes */

static uint64_t register_value(const struct registers *r, unsigned number) {
    const uint64_t values[] = {r->rax, r->rcx, r->rdx, r->rbx, r->rsp, r->rbp, r->rsi, r->rdi,
                               r->r8,  r->r9,  r->r10, r->r11, r->r12, r->r13, r->r14, r->r15};
    return values[number];
}

/* `code` begins with the ModRM byte, whose address is `at`. */
static uint64_t operand_address(const uint8_t *code, uint64_t at, unsigned rex, const struct registers *r) {
    unsigned mode = code[0] >> 6, base = code[0] & 7u;
    bool has_sib = base == 4;
    uint64_t address = 0;
    int32_t long_offset;
    if (mode == 3) return 0;
    if (has_sib) {
        unsigned index = (code[1] >> 3 & 7u) | (rex & REX_X ? 8 : 0);
        if (index != 4) address = register_value(r, index) << (code[1] >> 6);
        base = code[1] & 7u;
    }
    memcpy(&long_offset, code + 1 + has_sib, sizeof long_offset);
    if (mode == 0 && base == 5) return (has_sib ? address : at + 1 + sizeof long_offset) + (uint64_t)long_offset;
    address += register_value(r, base | (rex & REX_B ? 8 : 0));
    return address + (uint64_t)(mode == 0 ? 0 : mode == 1 ? (int8_t)code[1 + has_sib] : long_offset);
}

/* Returns the size of an opcode, including a VEX or EVEX prefix, from which it sets *rex. */
static size_t opcode_size(const uint8_t *code, unsigned *rex) {
    if (code[0] == 0xc4 || code[0] == 0x62) *rex = ~(unsigned)code[1] >> 5;
    switch (code[0]) {
    case 0x0f: return code[1] == 0x38 || code[1] == 0x3a ? 3 : 2;
    case 0xc5: return 3;
    case 0xc4: return 4;
    case 0x62: return 5;
    default: return 1;
    }
}

/* Knows the integer instructions with which compilers set the flags for a branch. */
static struct arithmetic decode_arithmetic(const uint8_t *op, const uint8_t *modrm, unsigned rex, bool is_short,
                                           const struct registers *r) {
    bool is_exchange = *op == 0x0f && memchr("\xb0\xb1\xc0\xc1", op[1], 4); /* cmpxchg and xadd */
    unsigned other = *modrm >> 3 & 7u;
    bool has_constant = *op < 0xd0 || ((*op == 0xf6 || *op == 0xf7) && !other);
    struct arithmetic a = {.size = !(op[is_exchange] & 1) ? 1 : rex & REX_W ? 8 : is_short ? 2 : 4};
    if (*modrm >= 0xc0) a.registers[0] = register_value(r, (*modrm & 7u) | (rex & REX_B ? 8 : 0));
    if ((*op < 0x40 && (*op & 6) == 4) || *op == 0xa8 || *op == 0xa9)
        a.registers[0] = r->rax;
    else if ((*op < 0x40 && !(*op & 4)) || *op == 0x84 || *op == 0x85 || is_exchange)
        a.registers[1] = register_value(r, other | (rex & REX_R ? 8 : 0));
    else if (!memchr("\x80\x81\x83\xc0\xc1\xd0\xd1\xd2\xd3\xf6\xf7", *op, 11) && (*op < 0xfe || other > 1))
        a.size = 0;
    else if ((*modrm & 0xc7) == 5 && has_constant) /* an address that is relative to rip counts from its end */
        a.offset = *op != 0x81 && *op != 0xf7 ? 1 : is_short ? 2 : 4;
    return a;
}

struct instruction instruction_next(const struct thread *t, const struct registers *r) {
    static const uint8_t prefixes[] = {0xf0, 0xf2, 0xf3, 0x2e, 0x36, 0x3e, 0x26, 0x64, 0x65, 0x66, 0x67};
    uint8_t code[INSTRUCTION_BYTES_MAX] = {};
    code_read(t, r->rip, code, sizeof code); /* at the end of a mapping, it reads what there is */
    size_t count = 0;
    while (count < PREFIXES_MAX && memchr(prefixes, code[count], sizeof prefixes)) count++;
    unsigned rex = (code[count] & 0xf0) == 0x40 ? code[count] : 0;
    const uint8_t *op = code + count + (rex != 0), *modrm = op + opcode_size(op, &rex);

    struct instruction i = {.operand = operand_address(modrm, r->rip + (uint64_t)(modrm - code), rex, r)};
    i.arithmetic = decode_arithmetic(op, modrm, rex, memchr(code, 0x66, count), r);
    i.only_computes_address = *op == 0x8d;
    if ((*op >> 4 == 0xa && !i.arithmetic.size && count) || (*op >= 0xe0 && *op <= 0xe3)) { /* rep and loop */
        i.arithmetic = (struct arithmetic){sizeof r->rcx, 0, {r->rcx}};
        i.decides = true;
    }
    i.decides |= *op >> 4 == 7 || (*op == 0x0f && (op[1] >> 4 == 4 || op[1] >> 5 == 4)); /* jcc, cmovcc and setcc */
    if (*op >= 0xa4 && *op <= 0xa7) i.operand = r->rsi;                                  /* movs and cmps */
    if (memchr(code, 0x64, count)) i.operand += r->fs_base;
    if (memchr(code, 0x65, count)) i.operand += r->gs_base;
    if (memchr(code, 0xf0, count) || ((*op == 0x86 || *op == 0x87) && *modrm < 0xc0)) i.kind = INSTRUCTION_ATOMIC;
    if (*op == 0x90 && memchr(code, 0xf3, count)) i.kind = INSTRUCTION_PAUSE;
    if ((*op == 0x0f && op[1] == 0x05) || *op == 0xcd) i.kind = INSTRUCTION_SYSCALL;
    if (*op == 0x9c || *op == 0x9d) i.kind = INSTRUCTION_FLAGS;
    return i;
}

struct instruction instruction_at(const struct thread *t, uint64_t at) {
    return instruction_next(t, &(struct registers){.rip = at});
}

int trap_cause(const struct thread *t, uint64_t *at) {
    siginfo_t info = {};
    thread_ptrace(t, PTRACE_GETSIGINFO, 0, (uintptr_t)&info);
    *at = (uint64_t)(uintptr_t)info.si_addr;
    return info.si_code;
}
