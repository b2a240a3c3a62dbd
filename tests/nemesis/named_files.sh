#!/usr/bin/env bash
# Disk faults and IOChaos hit only the files and the calls that they name
# (docs/reference/faults.md#faults-of-some-files).
# Tier: ci sim
# Tier: nightly real-time local
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../program.bash"
world=${1:-sim}
can "faults of files" "${world/sim/programs}" && can "faults of files" fuse || finish
# shellcheck source=tests/targets/kubernetes/manifests.bash
. "$tree/tests/targets/kubernetes/manifests.bash"

# A process for each file prints the calls that fail, return wrong data, or take more than a second.
cat >db.yaml <<'END'
apiVersion: v1
kind: Pod
metadata: { name: db, labels: { app: db } }
spec:
  terminationGracePeriodSeconds: 1
  volumes: [{ name: data, emptyDir: {} }, { name: logs, emptyDir: {} }]
  containers:
    - name: db
      image: app
      volumeMounts: [{ name: data, mountPath: /data }, { name: logs, mountPath: /logs, subPath: part }]
      args:
        - |
          try() {
            read -r before _ </proc/uptime; "$@" 2>&- || echo "hit $1:$file"
            read -r after _ </proc/uptime; [ $((${after%.*} - ${before%.*})) -lt 2 ] || echo "hit slow-$1:$file"
          }
          append() { echo x >>$file; }
          load() { read -r line <$file && [ "$line" = "the first line" ]; }
          mkdir /data/old
          for file in /data/1.wal /data/old/2.wal /data/index /logs/3.wal; do
            echo the first line >$file
            while sleep 1; do try append; try load; try sync $file; done &
          done
          wait
END

io() { # the fields of an IOChaos each
    local fields
    for fields; do
        printf -- '---\napiVersion: chaos-mesh.org/v1alpha1\nkind: IOChaos\nspec: {%s, %s}\n' \
            'mode: all, selector: {labelSelectors: {app: db}}, duration: 3s' "$fields"
    done >e.yaml
}
expect_hits() { # what, the calls
    rm -rf store
    run run e.yaml --target db.yaml --world "$world" --seed 1 --no-report --set after=1
    expect_same "$1" "$(awk '$1 == "hit" { print $2 }' store/*/db/log | LC_ALL=C sort -u | xargs)" "$2"
}
fails='action: fault, errno: 5, volumePath: /data'

io "$fails, path: '/data/*.wal'"
expect_hits "a star stays within its directory" 'append:/data/1.wal load:/data/1.wal sync:/data/1.wal'
expect_said "the fault has its evidence" 0 '^  faults +valid'
io "$fails, path: '/data/**/*.wal', methods: [READ]"
expect_hits "two stars match any directories, but only in the volume" 'load:/data/1.wal load:/data/old/2.wal'
io "$fails, path: /data/index, methods: [fsync]" 'action: fault, errno: 28, volumePath: /logs' \
    "action: latency, delay: 2s, volumePath: /data, path: '/data/[!i].wal', methods: [fsync]"
expect_hits "overlapping faults each hit their own files" \
    'append:/logs/3.wal load:/logs/3.wal slow-sync:/data/1.wal sync:/data/index sync:/logs/3.wal'
io "$fails, path: /data/index, methods: [write]" "$fails, path: '/data/*.log'"
expect_hits "a pattern may match nothing" append:/data/index
expect_said "that fault has no effect, although another has" 0 'left out: 1 fault .*no effect'
io "$fails, path: '/data/*.log'"
run run e.yaml --target db.yaml --world "$world" --seed 1 --no-report --set after=1
expect_said "alone, it leaves the verdict unknown" 2 'no file on the disk that matches its pattern'

io 'action: latency, delay: 2s, volumePath: /logs, methods: [WRITE]'
if [ "$world" = sim ]; then
    expect_hits "in simulated time, syncs get the delay of writes" slow-sync:/logs/3.wal
else
    expect_hits "a delay of writes spares reads and syncs" slow-append:/logs/3.wal
fi

# dd overwrites a byte, which needs no space.
script='echo x >/data/f; while sleep 1; do cat /data/f; sync /data/f;
  echo y | busybox dd of=/data/f conv=notrunc status=none; done'
{ sed '/args:/,$d' db.yaml && echo "      args: ['${script//$'\n'/}']"; } >errors.yaml
for error in '28:No space left on device' '30:Read-only file system'; do
    io "action: fault, errno: ${error%:*}, volumePath: /data"
    rm -rf store
    run run e.yaml --target errors.yaml --world "$world" --seed 1 --no-report --set after=1
    expect_same "reads, writes and syncs fail with the errno ${error%:*}" \
        "$(grep ": ${error#*:}$" store/*/db/log | cut -d: -f1 | sort -u | xargs)" 'cat dd sync'
done

# The sync of one file goes on when its own fault ends, and the other's still hangs.
cat >s.lua <<'END'
return { time = 9, nemesis = timeline {
  { "disk", at = 1, lasts = 4, nodes = 1, stall = math.huge, file = "index" },
  { "disk", at = 1.5, lasts = 7, nodes = 1, stall = math.huge, file = "/logs/**" },
  { "disk", at = 6, lasts = 2, nodes = 1, write_error = 1, file = "/*/i*" } } }
END
rm -rf store
run run s.lua --target db.yaml --world "$world" --seed 1 --no-report
expect_says "each hang ends with its own fault" "$status $(grep '^hit' store/*/db/log | uniq | xargs)" \
    '^0 hit slow-sync:/data/index hit append:/data/index( hit slow-sync:/logs/3.wal)?$'
finish
