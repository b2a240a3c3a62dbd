# Starts harrow on a host. connect.c sends this to a shell's standard input, within braces, so that the shell has read
# all of it before anything else follows. It first sets folder, copy, build, size, machine and the arguments, and
# sends libraries.sh.
# shellcheck shell=sh disable=SC2154,SC3067
say() { printf '\nharrow says %s\n' "$1"; }
fail() { printf '%s\n' "$*" >&2; exit 1; }
is_same() { [ "$("$1" --build 2>/dev/null </dev/null)" = "$build" ]; }

[ ! -t 0 ] || { say terminal; exit; }
case $folder in
'') folder=${XDG_CACHE_HOME:-$HOME/.cache}/harrow ;;
\~ | \~/*) folder=$HOME${folder#?} ;;
[!/]*) folder=./$folder ;;
esac
{ mkdir -p "$folder" && cd "$folder" && [ -w . ]; } ||
    fail "cannot write to $folder; name another directory after the host in a file of hosts"

if [ -O "$copy" ] && is_same "./$copy"; then
    program=$PWD/$copy
elif is_same harrow; then
    program=harrow
else
    [ "$(uname -sm)" = "$machine" ] ||
        fail "it is $(uname -sm), so this harrow for $machine cannot run there; put a build of $build in its PATH"
    program=$PWD/$copy
    part=$(mktemp "$program.XXXXXX") || exit
    trap 'rm -f "$part"' EXIT
    trap exit HUP PIPE TERM
    say copy
    { head -c "$size" >"$part" && [ "$(wc -c <"$part")" -eq "$size" ] && chmod 755 "$part"; } ||
        fail "cannot copy harrow to $folder"
    if ! is_same "$part"; then
        needs=$(unmet_needs "$part")
        [ -z "$needs" ] || fail "harrow needs $needs, or build $build there and put it in its PATH"
        fail "the copy of harrow does not run there ($("$part" --build 2>&1 </dev/null | head -n 1));" \
            "name a directory that allows programs, or put a build of $build in its PATH"
    fi
    mv -f "$part" "$program" || exit
fi
say start
exec "$program" "$@"
