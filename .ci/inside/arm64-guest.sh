#!/usr/bin/bash
# The first process of the virtual machine that arm64.sh starts. It tests the faults of real processes.
[ $$ -eq 1 ] || { echo "only arm64.sh can start this script" >&2 && exit 1; }
export PATH=/usr/sbin:/usr/bin HOME=/root
busybox mount -t proc proc /proc
busybox --install -s /usr/bin
mount -t sysfs sysfs /sys
mount -t devtmpfs devtmpfs /dev
mkdir -p /dev/shm /dev/pts
modprobe -a veth fuse
echo '127.0.0.1 localhost' >/etc/hosts
echo 'root:x:0:0::/root:/bin/sh' >/etc/passwd
ulimit -Hn 16384
cd /root || exit

# Emulation is slow, so the scenario demands safety, and allows much time to recover.
cat >faults.lua <<'END'
return {
  nodes = 3, time = 30, settle = 120, min_ops = 10, client = { timeout = 20 },
  workload = register { keys = 2, clients = 3, rate = 10 },
  nemesis = function(cluster)
    for _, fault in ipairs { clock.skew("all"), partition.isolate(1), process.kill(2), disk.power_loss(3) } do
      sleep(3)
      cluster:during(fault, 2)
    end
  end,
  checks = { linearizable() },
}
END

verdict=passed
set -o pipefail
check() { "$@" 2>&1 | cat || { echo "guest: failed: $*" && verdict=failed; }; }
refuses_simulated_time() { [[ $(harrow run faults.lua --target etcd 2>&1) == *x86-64*'--world local' ]]; }

harrow doctor 2>&1 | cat # on a terminal, harrow would show its progress
for test in /tests/*; do check "$test"; done
for target in raft etcd; do check harrow run faults.lua --target $target --world local --seed 1 --no-report; done
check refuses_simulated_time
echo "guest: $verdict"
busybox poweroff -f
