/* The clock stub for arm64. Its vDSO has no time(); the C library calls clock_gettime instead. */
#include "nemesis/process/clock_stub.h"

#ifdef __aarch64__

/*
 * clock_gettime(w0, x1) reads the kernel's clock and adjusts it; it retries if the generation changes meanwhile.
 * gettimeofday(x0, x1) calls it. They change only x0 to x13, which the caller saves, and use no stack.
 *
 * The product in elapsed * drift_ppm / 1e6 can overflow, and arm64 cannot divide 128 bits. With elapsed = q * 1e6 + r,
 * the stub computes q * drift_ppm + r * drift_ppm / 1e6. That rounds alike, because q and r have the same sign.
 */
__asm__(".pushsection .rodata\n"
        ".globl clock_stub_gettime, clock_stub_gettimeofday, clock_stub_end\n"
        ".hidden clock_stub_gettime, clock_stub_gettimeofday, clock_stub_end\n"
        "    .balign 16\n"
        "clock_stub_gettime:\n"
        ".Lgettime:\n"
        "    mov w2, w0\n"
        "    mov x8, 113\n" /* __NR_clock_gettime */
        "    svc 0\n"
        "    cbnz x0, 3f\n"
        "    cmp w2, 15\n"
        "    b.hi 3f\n"
        "    adr x3, .Lblock\n"
        "    add x2, x3, x2\n"
        "    ldrsb x2, [x2, 16]\n" /* line_of[id] */
        "    tbnz x2, 63, 3f\n"
        "    ldp x4, x5, [x1]\n"
        "    ldr w9, =1000000000\n"
        "    madd x4, x4, x9, x5\n" /* the reading in ns */
        "1:  ldarb w5, [x3]\n"      /* generation */
        "    and x6, x5, 1\n"
        "    mov x7, 88\n"
        "    madd x6, x6, x7, x3\n"
        "    ldr x7, [x6, 32]\n" /* drift_ppm */
        "    add x6, x6, x2\n"
        "    ldp x10, x11, [x6, 40]\n" /* base_ns, add_ns */
        "    dmb ishld\n"
        "    ldrb w6, [x3]\n"
        "    cmp w5, w6\n"
        "    b.ne 1b\n"
        "    sub x10, x4, x10\n"
        "    ldr w8, =1000000\n"
        "    sdiv x5, x10, x8\n"     /* q */
        "    msub x6, x5, x8, x10\n" /* r */
        "    mul x6, x6, x7\n"
        "    sdiv x6, x6, x8\n"
        "    madd x6, x5, x7, x6\n"
        "    add x4, x4, x6\n"
        "    add x4, x4, x11\n"
        "    sdiv x5, x4, x9\n"
        "    msub x6, x5, x9, x4\n"
        "    tbz x6, 63, 2f\n"
        "    add x6, x6, x9\n" /* before 1970, round the seconds down */
        "    sub x5, x5, 1\n"
        "2:  stp x5, x6, [x1]\n"
        "3:  ret\n"
        "clock_stub_gettimeofday:\n"
        "    mov x12, x0\n"
        "    mov x0, 0\n"
        "    cbz x1, 1f\n"
        "    mov x8, 169\n" /* __NR_gettimeofday fills in the time zone */
        "    svc 0\n"
        "1:  cbz x12, 2f\n"
        "    mov x0, 0\n"   /* CLOCK_REALTIME */
        "    mov x1, x12\n" /* a timeval has the layout of a timespec */
        "    mov x13, x30\n"
        "    bl .Lgettime\n"
        "    mov x30, x13\n"
        "    ldr x2, [x12, 8]\n"
        "    mov x3, 1000\n"
        "    udiv x2, x2, x3\n"
        "    str x2, [x12, 8]\n"
        "2:  ret\n"
        "    .ltorg\n"
        "    .balign 16\n"
        "clock_stub_end:\n"
        ".Lblock:\n"
        ".popsection\n");

extern const uint8_t clock_stub_gettime[], clock_stub_gettimeofday[], clock_stub_end[];

#define HINT 0xd503201fu /* the class of instructions that includes the landing pads `bti c` and `paciasp` */
#define HINT_MASK 0xfffff01fu
#define BTI_C 0xd503245fu
#define BRANCH 0x14000000u
#define BRANCH_DISTANCE_MASK 0x03ffffffu /* counts instructions */

/* If the kernel enforces branch targets, a function begins with a landing pad, and so must the jump. A function without
 * one may consist of a single instruction, so there the jump must not be longer. */
static size_t encode_jump(uint8_t jump[JUMP_BYTES_MAX], const uint8_t *original, int32_t distance_bytes) {
    uint32_t first, code[2], count = 0;
    memcpy(&first, original, sizeof first);
    if ((first & HINT_MASK) == HINT) code[count++] = BTI_C;

    uint32_t distance = (uint32_t)(distance_bytes / 4) - count;
    code[count++] = BRANCH | (distance & BRANCH_DISTANCE_MASK);
    memcpy(jump, code, count * sizeof *code);
    return count * sizeof *code;
}

const struct clock_stub clock_stub = {
    .code = clock_stub_gettime,
    .end = clock_stub_end,
    .entries = {{"__kernel_clock_gettime", clock_stub_gettime}, {"__kernel_gettimeofday", clock_stub_gettimeofday}},
    .encode_jump = encode_jump,
};

#endif
