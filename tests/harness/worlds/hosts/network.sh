#!/usr/bin/env bash
# Faults reach programs: datagrams are lost, duplicated and reordered, and a node without power is silent.
# Each node accepts connections, and n1 sends numbered datagrams to n2, which prints what is odd about them.
# Tier: check real-time
# shellcheck disable=SC2317 source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../../program.bash"

can "the network of programs" 'local|programs' || finish

cat >node.pl <<'END'
use Socket;
$| = 1;
socket(my $listener, AF_INET, SOCK_STREAM, 0);
setsockopt($listener, SOL_SOCKET, SO_REUSEADDR, 1);
bind($listener, sockaddr_in(7000, INADDR_ANY)) && listen($listener, 100) or die "listen: $!";
open(my $file, ">", "$ARGV[1]/file") or die "open: $!";
print $file "data";
close $file;
if (!fork) { close $client while accept($client, $listener) }
socket(my $udp, AF_INET, SOCK_DGRAM, 0);
bind($udp, sockaddr_in(7000, INADDR_ANY)) or die "bind: $!";
if ($ARGV[0] eq "n1") {
    select(undef, undef, undef, 0.01), send($udp, ++$sent, 0, sockaddr_in(7000, inet_aton("n2"))) while 1;
}
while (defined recv($udp, $number, 100, 0)) {
    print $seen{$number}++ ? "duplicate\n" : $number < $last ? "late\n" : $last && $number > $last + 1 ? "gap\n" : "";
    $last = $number if $number > $last;
}
END
cat >target.lua <<END
local function connect(node)
  local connection, why = tcp.connect(node.address, 7000, 0.2)
  if connection then connection:close() end
  return connection, why
end
return {
  doc = "sends datagrams",
  node = function(_, node) return { argv = { "perl", "$temporary/node.pl", node.name, node.folder } } end,
  ready = function(_, node) return connect(node) ~= nil end,
  open = function(_, node) return node end,
  operations = {
    read = function(node)
      local connection, why = connect(node)
      return connection and ok(nil) or fail(why)
    end,
  },
}
END

# run_with NAME NEMESIS [OPTION...]
run_with() {
    cat >"$1.lua" <<END
return { nodes = 2, time = 2, min_ops = 1, client = { pinned = true },
  workload = register { clients = 2, rate = 20, mix = { read = 1 } },
  nemesis = function(cluster) sleep(0.2); $2 end }
END
    run run "$1.lua" --target ./target.lua --seed 1 --no-report --out "$1" "${@:3}"
}

# oddities NAME FAULT EXPECTED: the fault takes effect, and n2 sees exactly these kinds of oddity.
oddities() {
    run_with "$1" "cluster:during($2, 1)"
    grep -q 'every kind took effect' out.txt &&
        [ "$(sort -u "$1"/"$1"-*/n2/log | grep -xE 'duplicate|late|gap' | xargs)" = "$3" ]
}

has_no_effect_on_tcp() {
    run_with tcp 'cluster:during(network.duplicate { p = 1, from = 2, to = 1 }, 1)'
    grep -q 'without any measurable effect: duplication' out.txt
}

# times_out FAULT WORLD. A client whose connection is refused tries the other node, so only silence makes it fail.
times_out() {
    run_with "$1-$2" "cluster:$1(1); sleep(1.2); cluster:start_node()" --world "$2"
    grep -q 'failed: timeout' out.txt
}

refuses_after_a_kill() {
    ! times_out kill sim && grep -q ' 0 failed, 0 with unknown outcome; 1 fault' out.txt
}

expect "a loss drops datagrams" oddities loss 'network.loss { p = 0.3 }' gap
expect "a datagram is duplicated" oddities duplicate 'network.duplicate { p = 0.3 }' duplicate
expect "datagrams overtake each other" oddities reorder 'network.reorder { p = 0.3, jitter = 0.05 }' 'gap late'
expect "a duplicate that reaches no program is no evidence" has_no_effect_on_tcp
expect "a killed node refuses connections" refuses_after_a_kill
if can_open_fuse; then
    expect "a node without power is silent in simulated time" times_out power_loss sim
    expect "a node without power is silent in real time" times_out power_loss local
else
    skip "a node without power is silent: this user cannot open /dev/fuse"
fi
finish
