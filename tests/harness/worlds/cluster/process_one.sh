#!/usr/bin/env bash
# The command of a pod's container is process 1 (docs/reference/kubernetes.md#process-1).
# Tier: ci real-time
# shellcheck disable=SC2016
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../../program.bash"
can "process 1" 'local|programs' || finish
mkdir -p files/usr/bin
gcc -g -pthread -o files/usr/bin/crash -x c - <<'END'
#include <pthread.h>
#include <stdlib.h>
#include <unistd.h>
static void *crash(void *how) {
    while (access("/tmp/crash", F_OK)) usleep(10000);
    if (*(char *)how == 'a') abort();
    return *(void *volatile *)(void *)8;
}
int main(int count, char **words) {
    pthread_t thread;
    if (fork()) pthread_create(&thread, NULL, crash, words[1]);
    for (;;) pause();
}
END
# shellcheck source=tests/harness/worlds/cluster/pods.bash
. "$tree/tests/harness/worlds/cluster/pods.bash"

# Each step waits for the one before. A machine that is too slow to finish them gets a longer run.
go_until() { # what the log says in the end, the nemesis
    go 3 "$2" --world "$world"
    [[ $world == sim || $log =~ $1 ]] || go 60 "$2" --world "$world"
}

signals() { # user
    local hook='for s in TERM HUP QUIT ABRT SEGV STOP KILL USR1; do kill -$s 1; done; until [ -e /tmp/saved ]; do'
    hook+=' sleep 0.05; done; echo hook sees $(cat /proc/1/comm) >/proc/1/fd/1; echo hook again >/proc/1/fd/2'
    hook+='; echo >/tmp/done'
    write_target "user = $1, pod = { readiness = { command = { 'ls', '/tmp/up' }, interval = 0.1, timeout = 60 },
        pre_stop = { command = { 'sh', '-c', '$hook' } } }" \
        'sh([[echo starts as $$; trap "echo saves; echo >/tmp/saved" USR1; trap "echo ends; exit" USR2; echo >/tmp/up
          (until [ -e /tmp/done ]; do sleep 0.05; done; kill -USR2 1) & while :; do wait; done]])'
    go_until 'ends.*starts' 'function(cluster)
      cluster:terminate(1, { grace = 50, delete = true }); cluster:start_node(1)
    end, name_faults = true'
    expect_says "$world, user $1: process 1 gets only the signals that it handles, and a hook writes to its log" \
        "$status $log" '^0 starts as 1\|saves\|hook sees sh\|hook again\|ends\|starts as 1\|$'
}

for world in sim local; do
    signals 0
    signals 7
    [ $world = local ] || { run replay last && expect_said "the run replays" 0 'same'; }

    # The test command dies with the container, whether that is killed or exits.
    write_target 'pod = {}, may_exit = true, tests = {
        { "sh", "-c", "echo >$ANTITHESIS_OUTPUT_DIR/note && echo >/tmp/tested; [ -e /data/3 ] || sleep 999; sleep 0.3",
          kind = "parallel_driver" } }' \
        'sh([[for n in 1 2 3; do [ -e /data/$n ] || break; done; echo >/data/$n; echo start $n
          until [ $n = 2 -a -e /tmp/tested ]; do sleep 0.05; done]])'
    sed -i 's/tests = false, //' app.lua
    go_until 'start 3' 'function(cluster)
      sleep(0.3); cluster:kill(1); cluster:start_node(1)
    end, name_faults = true'
    expect_says "$world: a container restarts although a test command ran in it" "$log" 'start 3'
    expect_says "$world: which ends with it, but has not failed" "$status $out" '^[02] '
    expect_says "$world: and counts as killed" "$out" 'ended with its node'

    for how in 'abort:SIGABRT|Aborted' 'fault:SIGSEGV|Segmentation fault'; do
        write_target 'pod = {}, restart = "no"' "sh('(sleep 0.3; echo >/tmp/crash) & exec crash ${how%:*}')"
        go 1 nil --world $world
        [[ $world == sim || $status != 0 ]] || go 60 nil --world $world
        expect_run "process 1 dies of its own ${how%:*}" '(1|254)' "(${how#*:})"
    done
done

world=sim
write_target 'pod = {}' 'sh("date +%s; while :; do sleep 99 & wait; done")'
go 12 'function(cluster) cluster:terminate(1, { grace = 9, delete = true }); cluster:start_node(1) end,
    name_faults = true'
expect_same "a shell without a trap uses up its grace period" "$(awk -F'|' '{ print $2 - $1 }' <<<"$log")" 9

[ "$(id -u)" -eq 0 ] || finish
as_ordinary_user "an ordinary user" || finish
can "an ordinary user" 'local|programs' || finish
for world in sim local; do signals 8; done
finish
