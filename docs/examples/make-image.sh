#!/usr/bin/env bash
# Builds a container image from files of this machine, without root, Docker or a network. The archive has the format
# of `docker save`. It also gets /bin/sh, and the shared libraries that its programs need.
set -euo pipefail
usage() {
    cat >&2 <<'END'
usage: make-image.sh NAME:TAG ARCHIVE [OPTION VALUE]...
  --programs 'A B'   programs from PATH, or by their paths; they go to /usr/bin
  --packages 'A B'   the files of installed Debian packages, without manuals and dependencies
  --copy FROM[:TO]   a file, or the contents of a folder; by default to the same path
  --folder PATH      an empty folder
  --user NAME:ID     an account and a group
  --config JSON      such as '{"Cmd": ["redis-server"], "WorkingDir": "/data", "Volumes": {"/data": {}}}'
END
    exit 2
}
(($# >= 2 && $# % 2 == 0)) || usage
name=$1 archive=$2 config='{}'
shift 2
umask 022
work=$(mktemp -d)
trap 'chmod -R u+w "$work"; rm -rf "$work"' EXIT
root=$work/root

copy() { mkdir -p "$root/$(dirname "$2")" && cp -RHT --preserve=mode,timestamps --remove-destination "$1" "$root/$2"; }
add_user() { echo "$1:x:$2:$2::$3:/bin/sh" >>"$root/etc/passwd" && echo "$1:x:$2:" >>"$root/etc/group"; }
digest() { sha256sum "$1" | cut -d' ' -f1; }

add_program() {
    local path
    path=$(PATH=$PATH:/usr/sbin:/sbin type -P "$1") || { echo "make-image.sh: $1 is not in PATH" >&2 && exit 1; }
    copy "$path" "/usr/bin/${1##*/}"
}

add_package() {
    dpkg -L "$1" | grep -Ev '^/usr/share/(doc|info|lintian|locale|man)/' | while read -r path; do
        if [ -f "$path" ]; then echo "${path#/}"; fi
    done | tar -C / -chf - -T - | tar -C "$root" -xf - --keep-directory-symlink --no-same-owner
}

mkdir -p "$root"/{etc,root,run,tmp,var,usr/{bin,sbin,lib,lib64}}
ln -s usr/{bin,sbin,lib,lib64} "$root"
ln -s ../run "$root/var/run"
add_user root 0 /root
add_user nobody 65534 /
add_program sh
while (($#)); do
    case $1 in
    --programs) for program in $2; do add_program "$program"; done ;;
    --packages) for package in $2; do add_package "$package"; done ;;
    --copy) copy "${2%%:*}" "${2#*:}" ;;
    --folder) mkdir -p "$root/$2" ;;
    --user) add_user "${2%:*}" "${2#*:}" "/home/${2%:*}" ;;
    --config) config=$2 ;;
    *) usage ;;
    esac
    shift 2
done

# ldd fails for scripts and static programs, which need no library.
{ find "$root" -type f \( -perm -u+x -o -name '*.so*' \) -exec ldd {} + 2>/dev/null || true; } |
    sed -nE 's|^\t(.* => )?(/.*) \(0x.*|\2|p' | sort -u | while read -r library; do
    [[ $library != "$root"/* && ! -e $root$library ]] || continue
    copy "$library" "$library"
    # The image has no cache of the loader, which then searches only the standard directories.
    [[ $library == ?(/usr)/lib* ]] || { mkdir -p "$root/usr/lib" && ln -sf "$library" "$root/usr/lib"; }
done

# Files keep their times, on which Python's compiled modules depend. What this script made gets a fixed one.
find "$root" \( ! -type f -o -path "$root/etc/*" \) -exec touch -hd @0 {} +
tar -C "$root" --sort=name --owner=0 --group=0 --numeric-owner -cf "$work/layer.tar" .
printf '{"os": "linux", "architecture": "%s", "config": %s, "rootfs": {"type": "layers", "diff_ids": ["sha256:%s"]}}' \
    "$(uname -m | sed 's/x86_64/amd64/; s/aarch64/arm64/')" "$config" "$(digest "$work/layer.tar")" >"$work/config"
id=$(digest "$work/config")
mv "$work/config" "$work/$id.json"
printf '[{"Config": "%s.json", "RepoTags": ["%s"], "Layers": ["layer.tar"]}]' "$id" "$name" >"$work/manifest.json"
tar -C "$work" --mtime=@0 -cf - manifest.json "$id.json" layer.tar >"$archive"
