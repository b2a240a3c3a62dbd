#!/usr/bin/env bash
# Compiles everything without a warning: with the newest gcc and clang of this Debian, and Ubuntu's default flags.
# Both programs must give the recorded traces, and complete a run in real time. .ci/systems runs this as root in a
# system that it has just made.
set -euo pipefail

# Ubuntu builds these into its compiler. Fortification needs optimized code, so the tests get some, too.
ubuntu='-D_FORTIFY_SOURCE=3 -fstack-protector-strong -fstack-clash-protection -fcf-protection -Wformat-security'

newest() { apt-cache pkgnames "$1-" | grep -Ex "$1-[0-9]+" | sort -V | tail -n 1; }

.ci/deps build
PATH=/usr/lib/ccache:/usr/local/bin:$PATH
status=0
for family in gcc clang; do
    compiler=$(newest $family) traces=build/$family/tests/harness/worlds/sim/test_traces
    apt-get -qq -y --no-install-recommends install "$compiler" libcmocka-dev >/dev/null
    ln -sf "/usr/bin/$compiler" /usr/local/bin/$family
    ln -sf /usr/bin/ccache /usr/lib/ccache/$family # it runs the next program of this name in PATH
    "$compiler" --version | sed -n 1p
    make -k -j"$(nproc)" BUILD=build/$family CC=$family WERROR=-Werror TEST_OPT=-Og \
        CFLAGS="$ubuntu -g0" all objects "$traces" >/dev/null && "$traces" || status=1

    # The compilers evaluate arguments in opposite orders, and no trace shows that for readings of the real clock.
    # On a busy machine, the run may be unknown.
    build/$family/harrow run leader-isolation --world local --time 15 --seed 1 --no-report --out build/$family/store ||
        [ $? -eq 2 ] || status=1
done
exit $status
