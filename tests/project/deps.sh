#!/usr/bin/env bash
# The set-up is polite, and a warning stops only CI's build. Stand-ins for apt, dpkg and sudo record what .ci/deps asks
# of them; `make check-systems` tries the real ones.
# Tier: ci
# shellcheck disable=SC2016
. "$(dirname "${BASH_SOURCE[0]}")/../program.bash"

compile_command() { env -u WERROR "$@" make -n -C "$tree" BUILD="$PWD/b" "$PWD/b/obj/base/heap.o" | grep ' -c '; }
expect_none "a warning does not stop a user's build" "$(compile_command | grep -e -Werror)"
expect_found "it stops that of CI" ' -Werror ' "$(compile_command "$(grep -o 'WERROR=.*' "$tree/.ci/run")")"

command -v dpkg-deb >/dev/null || { skip "the set-up: dpkg is not installed"; finish; }
umask 022
mkdir -p bin "a checkout"/{.ci,base} server/{DEBIAN,usr/bin}
cp "$tree/.ci/deps" "a checkout/.ci"
cp "$tree/base/compiler.sh" "a checkout/base"
cat >"a checkout/.ci/packages" <<'END'
build install g++ liba-dev|libb-dev # a comment
check unpack server-VERSION
ci install large
coverage install counter
all install huge
END
printf '%s\n' 'Package: server-17' 'Version: 1' 'Architecture: all' 'Maintainer: none' 'Description: none' \
    >server/DEBIAN/control
touch server/usr/bin/server
dpkg-deb --root-owner-group --build server server-17_1_all.deb >/dev/null

printf '%s\n' libb-dev liba-dev >known
export STATE=$PWD PATH=$PWD/bin:$PATH
stand_in() { printf '#!/bin/sh\n%s\n' "$2" >"bin/$1" && chmod +x "bin/$1"; }
stand_in sudo 'exec "$@"'
stand_in gcc true
stand_in dpkg 'echo amd64'
stand_in dpkg-query 'cat "$STATE/installed"'
stand_in apt-cache 'case $* in
    pkgnames) printf "server-%s\n" 9 17 doc; cat "$STATE/known" ;;
    show*server-17) echo "Installed-Size: 3000"; echo "Depends: adduser, libx1 (>= 2) | liby1, server-common" ;;
    *) exit 100 ;;
esac'
stand_in apt-get 'case $* in
    *--no-remove*install*) [ ! -e "$STATE/conflict" ] || { echo "E: Packages need to be removed"; exit 100; } ;;
esac
case $* in
    *update) [ ! -e "$STATE/updated" ] || mv "$STATE/updated" "$STATE/known" ;;
    *install\ liba-dev) grep -qx liba-dev "$STATE/known" || exit 100 ;;
esac
case $* in
    *--print-uris*) echo "After this operation, 7 MB of additional disk space will be used." ;;
    *download\ server-17) cp "$STATE/server-17_1_all.deb" . ;;
    *\ install\ gcc) cp "$STATE/packaged-gcc" "$STATE/bin/gcc" && echo "installed amd64 gcc," >>"$STATE/installed" ;;
    *\ install\ *) echo "$*" | sed "s/.* install //" >>"$STATE/requested" ;;
esac'

machine_has() { printf 'installed %s\n' "$@" >installed && : >requested; }
deps() { capture "a checkout/.ci/deps" "$1"; }
on_terminal() { capture sh -c "echo $1 | script -qec '\"a checkout/.ci/deps\" build' /dev/null"; }

machine_has 'amd64 g++,' 'amd64 liba-dev,' 'arm64 liba-dev,'
deps build
expect_same "it is silent if a package is installed for two architectures" 0 "$status$out$err$(<requested)"
machine_has 'amd64 g++,' 'amd64 other-dev, libc-dev, libb-dev (= 1)'
deps build
expect_same "it accepts a package that serves as well" 0 "$status$out$err$(<requested)"

machine_has 'amd64 g++,' 'arm64 liba-dev,'
deps build
expect_run "it names the packages and their size first" 0 'will install.* liba-dev .* 7 MB'
expect_same "without a terminal, it installs what is missing" liba-dev "$(<requested)"

machine_has 'amd64 g++,'
on_terminal n
expect_run "on a terminal, it asks" 1 'continue\?.*nothing was installed'
expect_none "and installs nothing after a no" "$(<requested)"
on_terminal y
expect_same "but installs after a yes" liba-dev "$(<requested)"

machine_has 'amd64 g++,'
touch conflict
deps build
expect_run "it stops rather than remove a package" 1 'need to be removed'
expect_none "and installs nothing then" "$(<requested)"
rm conflict

machine_has 'amd64 g++,' 'amd64 liba-dev,' 'amd64 server-9,'
deps check
expect_same "it accepts any installed version of a server" 0 "$status$out$err$(<requested)"

machine_has 'amd64 g++,' 'amd64 liba-dev,'
[ "$(id -u)" -ne 0 ] || chown -R 65534 "a checkout"
deps check
expect_run "it names what it will unpack, and the size" 0 'will unpack.* server-\* .* 3 MB'
expect "it unpacks the newest version of a missing server" [ -f "a checkout/build/unpacked/usr/bin/server" ]
expect_same "and installs only its libraries" libx1 "$(<requested)"
expect_none "all files belong to the checkout's owner" "$(find "a checkout" ! -uid "$(stat -c %u "a checkout")")"
machine_has 'amd64 g++,' 'amd64 liba-dev,' 'amd64 libx1,'
deps check
expect_same "it unpacks the server only once" 0 "$status$out$err$(<requested)"
machine_has 'amd64 g++,' 'amd64 liba-dev,'
deps check
expect_same "it notices if the server's library is gone" libx1 "$(<requested)"

machine_has 'amd64 g++,' 'amd64 liba-dev,' 'amd64 server-9,'
deps coverage
expect_same "the set coverage includes ci, but not all" "large counter" "$(<requested)"

machine_has 'amd64 g++,'
echo libb-dev >known
deps build
expect_same "it installs the second alternative if apt does not know the first" libb-dev "$(<requested)"
machine_has 'amd64 g++,'
mv known updated && touch known
deps build
expect_same "without package lists, it chooses after updating them" libb-dev "$(<requested)"

unset CC MAKEFLAGS
for compiler in gcc gcc-{14,15,16} clang-22; do stand_in "$compiler" false; done
for offered in 'gcc-12 clang-14 clang-22' 'gcc-13 clang-22 gcc-14'; do
    compiler=${offered##* }
    machine_has 'amd64 g++,' 'amd64 liba-dev,'
    tr ' ' '\n' <<<"$offered" >known
    deps build
    expect_same "if gcc lacks C23, it installs $compiler of $offered" "$compiler" "$(<requested)"

    stand_in "$compiler" true
    expect_found "and make then chooses $compiler" "&& $compiler -std=c23 " "$(compile_command)"
    deps build
    expect_same "and the set-up is then silent" "0$compiler" "$status$out$err$(<requested)"
    stand_in "$compiler" false
done
machine_has 'amd64 g++,' 'amd64 liba-dev,'
CC=mine deps build
expect_same "it installs no compiler if the user names one" 0 "$status$out$err$(<requested)"

mkdir tools
find /usr/bin/ -mindepth 1 -maxdepth 1 ! -name 'gcc*' -exec ln -s -t tools {} +
echo 'build install gcc' >"a checkout/.ci/packages"
fallback_for_new_gcc() { # whether the distribution's gcc supports C23
    stand_in gcc "$1" && mv bin/gcc packaged-gcc
    machine_has 'amd64 g++,'
    PATH=$PWD/bin:$PWD/tools deps build
    echo "$status $(<requested)"
}
expect_same "a gcc that it has just installed gets a fallback, too" '0 gcc-14' "$(fallback_for_new_gcc false)"
expect_same "unless that supports C23" '0 ' "$(fallback_for_new_gcc true)"

stand_in gcc-16 true
expect_found "make prefers the machine's own gcc" '&& gcc -std=c23 ' "$(compile_command)"
finish
