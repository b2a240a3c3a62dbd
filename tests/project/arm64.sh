#!/usr/bin/env bash
# All C files compile for arm64. This uses arm64's headers of the C library and of Linux, and this machine's headers of
# the other libraries. `make check-systems` also links and runs the code.
# Without the argument `all`, it compiles only the files whose code may depend on the CPU.
# Tier: ci no-coverage
# Tier: weekly includes-lower all
. "$(dirname "${BASH_SOURCE[0]}")/../lib.sh"

headers=/usr/aarch64-linux-gnu/include
if ! command -v clang-22 >/dev/null || [ ! -d $headers ]; then
    skip "arm64: clang-22 or libc6-dev-arm64-cross is not installed"
    finish
fi

# Those of arm64 must come first, because pkg-config adds this machine's folder for libcurl.
compiler="clang-22 --target=aarch64-linux-gnu -isystem $headers -idirafter /usr/include/$(gcc -print-multiarch)"
goals=(objects)
[ "${1:-}" = all ] || mapfile -t goals < <(
    tree_files | grep '\.c$' | grep -v /servers/ |
        xargs grep -lE 'SYS_[a-z]|__(x86_64|aarch64|asm)__|\<asm\>|<sys/(ptrace|user)\.h>|kernel/[a-z]+\.h' |
        sed 's,^,build/arm64/obj/,; s/c$/o/'
)
if make -k BUILD=build/arm64 CC="$compiler" OPT=-O0 CFLAGS=-g0 "${goals[@]}" >/dev/null 2>"$temporary/log"; then
    expect_found "arm64: the C files compile" AArch64 "$(readelf -h build/arm64/obj/harness/kernel/kernel.o)"
else
    not_ok "arm64: the C files compile" "$(<"$temporary/log")"
fi
finish
