#!/usr/bin/env bash
# Follows the README as an ordinary user with sudo and without a terminal, and checks that the set-up was polite.
# .ci/systems runs this as root in a system that it has just made.
set -euo pipefail

as_user() { sudo -u tester -H bash -ec "ulimit -Sn 1024; PATH=~/.local/bin:/usr/local/bin:/usr/bin; $1"; }
packages() { dpkg-query -W -f '${db:Status-Status} ${Package}\n' | sed -n 's/^installed //p' | sort; }
accounts_and_services() {
    cat /etc/passwd /etc/group /var/log/started
    find /etc -path '/etc/systemd/*' -type l -o -path '/etc/rc?.d/*' | sort
}

# Records each service that a package wants to start, and forbids it.
printf '#!/bin/sh\necho "$*" >>/var/log/started\nexit 101\n' >/usr/sbin/policy-rc.d
chmod +x /usr/sbin/policy-rc.d
touch /var/log/started

# These conflict with packages that harrow would otherwise choose.
apt-get -qq update
apt-get -qq -y --no-install-recommends install libcurl4-gnutls-dev busybox >/dev/null
rm -r /var/lib/apt/lists/*

useradd --create-home tester
echo 'tester ALL=(ALL) NOPASSWD: ALL' >/etc/sudoers.d/tester
chown -R tester: . /var/cache/ccache
packages >/root/packages
accounts_and_services >/root/before

{ cat .ci/allowed-skips && echo '.*(needs root|no mount namespace can be made)'; } >/srv/allowed-skips

set -x
as_user 'time make demo'
as_user 'time HARROW_ALLOWED_SKIPS=/srv/allowed-skips make check'
as_user 'tests/docs/examples.sh readme'
as_user '. tests/unpacked.bash; build/harrow run leader-kill --target etcd --seed 1 --out ~/store'

as_user 'make --silent install PREFIX=~/.local'
awk '/^```/ {inside = $0 == "```lua first.lua"; next} inside' README.md >~tester/first.lua
as_user 'cd; harrow run first.lua --seed 1; harrow run first.lua --seed 1 --world local'

as_user 'rm -r build/unpacked; sudo make deps'
[ -z "$(find . ! -user tester)" ]
[ -z "$(as_user 'make --silent deps 2>&1')" ]

accounts_and_services | diff /root/before -
[ -z "$(packages | comm -23 /root/packages -)" ]
