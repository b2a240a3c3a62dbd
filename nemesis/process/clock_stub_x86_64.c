/* The clock stub for x86-64. */
#include "nemesis/process/clock_stub.h"

#ifdef __x86_64__

/* clock_gettime(edi, rsi) reads the kernel's clock and adjusts it; it retries if the generation changes meanwhile.
 * gettimeofday(rdi, rsi) and time(rdi) call it. All three change only caller-saved registers. */
__asm__(".pushsection .rodata\n"
        ".globl clock_stub_gettime, clock_stub_gettimeofday, clock_stub_time, clock_stub_end\n"
        ".hidden clock_stub_gettime, clock_stub_gettimeofday, clock_stub_time, clock_stub_end\n"
        ".intel_syntax noprefix\n"
        "clock_stub_gettime:\n"
        "    mov eax, 228\n" /* __NR_clock_gettime */
        "    syscall\n"
        "    test eax, eax\n"
        "    jnz 3f\n"
        "    cmp edi, 15\n"
        "    ja 3f\n"
        "    mov edi, edi\n"
        "    lea r8, [rip + clock_stub_end]\n" /* the block follows the stub */
        "    movsx ecx, byte ptr [r8 + rdi + 16]\n"
        "    test ecx, ecx\n"
        "    js 3f\n"
        "    imul r9, [rsi], 1000000000\n"
        "    add r9, [rsi + 8]\n"
        "1:  movzx edi, byte ptr [r8]\n"
        "    mov r11d, edi\n"
        "    and r11d, 1\n"
        "    imul r11d, r11d, 88\n"
        "    lea r11, [r8 + r11 + 32]\n"
        "    mov rax, [r11]\n"
        "    mov r10, [r11 + rcx + 8]\n"
        "    mov r11, [r11 + rcx + 16]\n"
        "    cmp dil, [r8]\n"
        "    jne 1b\n"
        "    mov rdx, r9\n"
        "    sub rdx, r10\n"
        "    imul rdx\n"
        "    mov ecx, 1000000\n"
        "    idiv rcx\n"
        "    add rax, r11\n"
        "    add rax, r9\n"
        "    cqo\n"
        "    mov ecx, 1000000000\n"
        "    idiv rcx\n"
        "    test rdx, rdx\n"
        "    jns 2f\n"
        "    add rdx, rcx\n"
        "    dec rax\n"
        "2:  mov [rsi], rax\n"
        "    mov [rsi + 8], rdx\n"
        "    xor eax, eax\n"
        "3:  movsxd rax, eax\n"
        "    ret\n"
        "clock_stub_gettimeofday:\n"
        "    push rdi\n"
        "    sub rsp, 16\n"
        "    test rsi, rsi\n"
        "    jz 1f\n"
        "    xor edi, edi\n" /* let the kernel fill in the time zone */
        "    mov eax, 96\n"  /* __NR_gettimeofday */
        "    syscall\n"
        "1:  xor edi, edi\n"
        "    mov rsi, rsp\n"
        "    call clock_stub_gettime\n"
        "    mov rdi, [rsp + 16]\n"
        "    test rdi, rdi\n"
        "    jz 2f\n"
        "    mov rax, [rsp]\n"
        "    mov [rdi], rax\n"
        "    mov rax, [rsp + 8]\n"
        "    xor edx, edx\n"
        "    mov ecx, 1000\n"
        "    div rcx\n"
        "    mov [rdi + 8], rax\n"
        "2:  add rsp, 24\n"
        "    xor eax, eax\n"
        "    ret\n"
        "clock_stub_time:\n"
        "    push rdi\n"
        "    sub rsp, 16\n"
        "    mov edi, 5\n" /* CLOCK_REALTIME_COARSE, as in the kernel's time() */
        "    mov rsi, rsp\n"
        "    call clock_stub_gettime\n"
        "    mov rax, [rsp]\n"
        "    add rsp, 16\n"
        "    pop rdi\n"
        "    test rdi, rdi\n"
        "    jz 1f\n"
        "    mov [rdi], rax\n"
        "1:  ret\n"
        "    .balign 16\n"
        "clock_stub_end:\n"
        ".att_syntax\n"
        ".popsection\n");

extern const uint8_t clock_stub_gettime[], clock_stub_gettimeofday[], clock_stub_time[], clock_stub_end[];

static size_t encode_jump(uint8_t jump[JUMP_BYTES_MAX], const uint8_t *original, int32_t distance_bytes) {
    enum { JMP = 0xe9, JMP_BYTES = 5 };
    int32_t from_end = distance_bytes - JMP_BYTES;
    jump[0] = JMP;
    memcpy(jump + 1, &from_end, sizeof from_end);
    return JMP_BYTES;
}

const struct clock_stub clock_stub = {
    .code = clock_stub_gettime,
    .end = clock_stub_end,
    .entries = {{"__vdso_clock_gettime", clock_stub_gettime},
                {"__vdso_gettimeofday", clock_stub_gettimeofday},
                {"__vdso_time", clock_stub_time}},
    .encode_jump = encode_jump,
};

#endif
