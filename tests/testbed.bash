# Hosts for tests of several machines. Source this first, in place of program.bash: it starts the test again in network,
# mount and process namespaces of its own, so nothing reaches the machine's network or outlives the test.
#
#     make_hosts N      h1..hN at 192.0.2.1..N on a bridge, where the test is 192.0.2.254; sets `hosts` to h1,h2,...
#     ssh HOST ...      the first ssh in PATH uses only the test's configuration, keys and known hosts
#     enter HOST ARGV   in PATH too: runs a program on a host without ssh or a shell, as `kubectl exec -i` does
#     become_nobody     for root: from now on "${as[@]}" runs a command as an ordinary user, who can log in as well
#     host_leftovers    prints the processes, mounts and interfaces that hosts have gained
#
# Each host has its own sshd, processes and /tmp, which holds the home folder /tmp/HOST. It sees the machine's installed
# programs, and the unpacked ones in /usr/local, but not the tree, the test's files or another host's files.
# shellcheck shell=bash disable=SC2034
testbed_test=$(realpath "$0")
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/program.bash"

openssh=$unpacked
[ ! -x /usr/sbin/sshd ] || openssh=
PATH=$PATH:/usr/sbin:/sbin

if [ $$ -ne 1 ] || [ -z "${HARROW_TESTBED:-}" ]; then
    isolate=(unshare --net --mount --pid --fork --kill-child --mount-proc)
    [ "$(id -u)" -eq 0 ] || isolate+=(--map-current-user --keep-caps)
    for program in "$openssh/usr/sbin/sshd" ssh ip; do
        command -v "$program" >/dev/null || { skip "several hosts: there is no ${program##*/}; run .ci/deps ci"; finish; }
    done
    "${isolate[@]}" ip link add bridge type bridge 2>err.txt || { skip "several hosts: $(cat err.txt)"; finish; }
    chmod 755 "$temporary"
    HARROW=$harrow HARROW_TESTBED=1 TMPDIR=$temporary "${isolate[@]}" bash "$testbed_test" "$@"
    exit
fi
trap 'exit 143' INT TERM # the first process of a namespace ignores signals that it does not handle

testbed=$temporary/testbed
mkdir -p "$testbed/bin"
chmod 755 "$temporary"
cp "$harrow" "$testbed/harrow" # an ordinary user may not be able to read the tree
harrow=$testbed/harrow
# A user without root has capabilities here, to make the hosts. What is tested must not have them.
unprivileged=()
[ "$(id -u)" -eq 0 ] || unprivileged=(setpriv --ambient-caps=-all --inh-caps=-all)
as=("${unprivileged[@]}")

cp "$(command -v ssh)" "$testbed/ssh"
cat >"$testbed/bin/ssh" <<SH
#!/bin/sh
exec "$testbed/ssh" -F "$testbed/ssh_config" "\$@"
SH
cat >"$testbed/bin/enter" <<SH
#!/bin/sh
host=\$1
shift
exec nsenter --target "\$(cat "$testbed/\$host/pid")" --net --mount --pid \\
    ${unprivileged[*]} env -i -C "/tmp/\$host" HOME="/tmp/\$host" \\
    PATH=/usr/local/bin:/usr/bin:/bin:/usr/sbin:/sbin "\$@"
SH
chmod +x "$testbed"/bin/*
PATH=$testbed/bin:$PATH

cat >"$testbed/ssh_config" <<CONFIG
Port 2222
IdentityFile "$testbed/key-%i"
IdentitiesOnly yes
IdentityAgent none
UserKnownHostsFile "$testbed/known_hosts"
GlobalKnownHostsFile /dev/null
StrictHostKeyChecking yes
UpdateHostKeys no
BatchMode yes
KexAlgorithms curve25519-sha256
CONFIG
ssh-keygen -q -t ed25519 -N '' -C test -f "$testbed/key-$(id -u)"

# The first process of a host, in its new namespaces. Its files move to /run, and then the machine's are covered.
boot_host() { # name, its files, the unpacked programs, folders to hide...
    local name=$1 files=$2 programs=$3 folder
    shift 3
    [ ! -d "$programs" ] || mount --bind "$programs" /usr/local
    mount -t tmpfs -o mode=755 tmpfs /run
    cp -r "$files" /run/host
    mkdir /run/sshd
    mount --bind /run/host/passwd /etc/passwd
    [ ! -e /etc/shadow ] || mount --bind /run/host/shadow /etc/shadow
    cd /
    for folder in "$@" /etc/ssh /var/tmp /dev/shm /tmp; do
        [ ! -d "$folder" ] || mount -t tmpfs tmpfs "$folder"
    done
    mkdir "/tmp/$name"
    if [ "$(id -u)" -eq 0 ]; then
        install -d -o 65534 -g 65534 "/tmp/$name-nobody"
        # With the mode that distributions give it; a container may have it only for root.
        [ ! -e /dev/fuse ] || { mknod -m 666 /run/fuse c 10 229 && mount --bind /run/fuse /dev/fuse; } || true
    fi
    exec setpriv --ambient-caps=-all --inh-caps=-all /run/host/sshd -D -e -f /run/host/sshd_config
}

write_host_files() { # name, folder
    local helper
    cp "$openssh/usr/sbin/sshd" "$2"
    cp "$testbed/key-$(id -u).pub" "$2/authorized_keys"
    ssh-keygen -q -t ed25519 -N '' -C "$1" -f "$2/key"
    printf '%s\n' "$(id -un):*:$(id -u):$(id -g)::/tmp/$1:/bin/sh" "nobody:*:65534:65534::/tmp/$1-nobody:/bin/sh" \
        'sshd:*:65533:65534::/run/sshd:/bin/false' >"$2/passwd"
    sed 's/:.*/:*:::::::/' "$2/passwd" >"$2/shadow" # sshd refuses an account that is locked there
    printf '%s\n' 'ListenAddress 0.0.0.0:2222' 'HostKey /run/host/key' 'AuthorizedKeysFile /run/host/authorized_keys' \
        'AuthenticationMethods publickey' 'StrictModes no' 'PidFile none' 'MaxStartups 100' >"$2/sshd_config"
    for helper in Session Auth; do # separate programs in newer versions
        cp "$openssh/usr/lib/openssh/sshd-${helper,}" "$2" 2>/dev/null || continue
        echo "Sshd${helper}Path /run/host/sshd-${helper,}" >>"$2/sshd_config"
    done
}

make_host() { # number
    local name=h$1 address=192.0.2.$1 files=$testbed/h$1 pid
    mkdir "$files"
    write_host_files "$name" "$files"
    echo "$name $(cat "$files/key.pub")" >>"$testbed/known_hosts"
    printf 'Host %s\n  HostName %s\n  HostKeyAlias %s\n' "$name" "$address" "$name" >>"$testbed/ssh_config"
    unshare --net --mount --pid --fork --mount-proc bash -ec "$(declare -f boot_host); boot_host \"\$@\"" - \
        "$name" "$files" "$unpacked/usr" "$temporary" "$tree" >"$testbed/$name.log" 2>&1 </dev/null &
    disown
    await grep -q 'Server listening' "$testbed/$name.log" ||
        { not_ok "the host $name starts" "$(cat "$testbed/$name.log")"; finish; }
    pid=$(pgrep -P $!)
    echo "$pid" >"$files/pid"
    ip link add "$name" up master bridge type veth peer name eth0 netns "$pid"
    printf '%s\n' 'link set lo up' "address add $address/24 dev eth0" 'link set eth0 up' |
        nsenter --target "$pid" --net ip -batch -
    host_state "$name" >"$files/state"
}

make_hosts() { # count
    local i
    printf '%s\n' 'link set lo up' 'link add bridge up address 02:00:00:00:00:fe type bridge' \
        'address add 192.0.2.254/24 dev bridge' | ip -batch -
    for i in $(seq "$1"); do make_host "$i"; done
    hosts=$(seq -f h%g -s , "$1")
}

become_nobody() {
    install -m 600 -o 65534 "$testbed/key-0" "$testbed/key-65534"
    as=(setpriv --reuid=65534 --regid=65534 --clear-groups)
    share_unpacked
}

# Namespaces that a run makes on a host are not listed: they end with their processes, or are held by a mount.
host_state() { # name
    local root
    root=/proc/$(cat "$testbed/$1/pid")
    grep -sh '^Name:' "$root"/root/proc/[0-9]*/status || true
    cut -d ' ' -f 5 "$root/mountinfo"
    sed -n 's/:.*//p' "$root/net/dev"
}

host_leftovers() {
    local name
    for name in ${hosts//,/ }; do
        host_state "$name" | diff "$testbed/$name/state" - | sed -n "s/^[<>]/$name:/p" || true
    done
}
