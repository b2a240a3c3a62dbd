#!/usr/bin/env bash
# Cross-compiles everything for arm64, and compares the trace hashes under qemu-user. Real processes need a kernel of
# their own kind, so arm64-guest.sh tests them in a virtual machine without a network.
# .ci/systems runs this as root in a system that it has just made.
set -euo pipefail

apt-get -qq update
apt-get -qq -y --no-install-recommends install gcc-aarch64-linux-gnu libc6-dev-arm64-cross pkg-config qemu-user \
    qemu-system-arm mmdebstrap cpio kmod >/dev/null

# The libraries get a tree of their own, because some cannot be installed for two architectures.
guest=/srv/guest
libraries=$(sed -n 's/#.*//; s/|[^ ]*//; s/^build install //p' .ci/packages | grep -Eo '[^ ]+-dev' | paste -sd ,)
programs=base-files,bash,dash,coreutils,diffutils,grep,util-linux,busybox,etcd-server,linux-image-cloud-arm64
[ -d $guest ] ||
    mmdebstrap --quiet --variant=extract --architectures=arm64 --include="$libraries,libcmocka-dev,$programs" \
        trixie $guest

traces=build/tests/harness/worlds/sim/test_traces
guest_tests=(build/tests/nemesis/test_{process,confinement,syncs,filesystem})
export PKG_CONFIG_SYSROOT_DIR=$guest PKG_CONFIG_LIBDIR=$guest/usr/lib/aarch64-linux-gnu/pkgconfig
PKG_CONFIG_LIBDIR+=:$guest/usr/share/pkgconfig
make -k -j"$(nproc)" CC="aarch64-linux-gnu-gcc --sysroot=$guest" WERROR=-Werror CFLAGS=-g0 \
    program build/libharrow-check.a objects $traces "${guest_tests[@]}" >/dev/null

qemu-aarch64 -L $guest $traces

install -D -t $guest/tests "${guest_tests[@]}"
install build/harrow $guest/usr/bin
install .ci/inside/arm64-guest.sh $guest/init
depmod -b $guest "$(ls $guest/usr/lib/modules)"
(cd $guest && find . ! -name '*.a' ! -path './usr/include/*' ! -path './usr/share/*' ! -path './var/*' |
    cpio --quiet -o -H newc) >/srv/initrd
timeout 1800 qemu-system-aarch64 -machine virt -cpu max,pauth=off,sve=off,sme=off -smp 2 -m 3G -nic none \
    -nographic -no-reboot -kernel $guest/boot/vmlinuz-* -initrd /srv/initrd -append 'quiet panic=-1' | tee /srv/console
grep '^guest: passed' /srv/console
