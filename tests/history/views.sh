#!/usr/bin/env bash
# The SQL views of the run database agree with the manual and with a run's result, also in stores of earlier releases.
# Tier: check
top=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)
# shellcheck source=tests/program.bash
. "$top/tests/program.bash"
command -v sqlite3 >/dev/null || { skip "views: sqlite3 is not installed"; finish; }

query() { sqlite3 "$db" "$1" | paste -sd ' '; }
expect_rows() { expect_same "$1" "$2" "$(query "$3")"; } # WHAT ROWS SQL

cat >s.lua <<'END'
return { nodes = 3, time = 5, min_ops = 1, workload = register { rate = 100 }, cluster = { leader = 2 },
  nemesis = function(cluster) sleep(2) cluster:during(process.kill { 2, 3 }, 1) end }
END
run run s.lua --seed 1 --json
db=$(echo store/*/run.db)
for view in $(sqlite3 store/harrow.db "SELECT name FROM sqlite_master WHERE type = 'view'"); do
    expect_rows "the manual has the columns of $view" \
        "run run_id$(grep "^| .$view. " "$top/docs/reference/sql.md" | cut -d '|' -f 4 | tr -d '`,' | sed 's/ $//')" \
        "SELECT name FROM pragma_table_info('$view')"
done
expect_rows "nodes have their names" 'n1 n2 n3' 'SELECT node FROM v_nodes'
expect_rows "a fault names its nodes" 'n2 n3|2.0|3.0' 'SELECT nodes, start_s, end_s FROM v_faults'
expect_rows "they are down meanwhile" 'n2|2.0|3.0 n3|2.0|3.0' \
    "SELECT node, start_s, round(end_s) FROM v_roles WHERE role = 'down'"
expect_rows "the leader's period ends with its kill" n2 "SELECT node FROM v_roles WHERE role = 'leader' AND end_s = 2"
expect_rows "restarted nodes have roles again" 'follower follower leader' \
    'SELECT role FROM v_roles WHERE end_s IS NULL ORDER BY 1'
expect_rows "each operation has a row" "$(grep -c '"invoke"' store/*/history.jsonl)" 'SELECT count(*) FROM v_ops'
expect_rows "the leader answers the writes" 'n2|n2' "SELECT DISTINCT o.node, t.node FROM v_ops o JOIN v_tries t
    USING (op) WHERE f = 'write' AND outcome = 'answered' AND o.end_s BETWEEN 1.5 AND 2"
expect_rows "the parts add up to the latency" 1 'SELECT max(abs(latency_ms - network_ms - disk_ms - queue_ms -
    retry_ms - cpu_ms - client_ms)) < 1e-6 FROM v_latency_parts'
expect_rows "the checks are those of the result" "$(jq -r '[.checks[] | .name + "|" + .verdict] | join(" ")' out.txt)" \
    'SELECT name, verdict FROM v_checks'
examples=$(sed -n "s,store/RUN/run.db,$db,; s/^    //p" "$top/docs/reference/sql.md")
capture bash -ec "$examples"
expect_said "the manual's queries work" 0 '^n2 +write' '^2.0\|.*\|n2\|'

for sample in store store-3; do
    mkdir "old-$sample" && tar -xzf "$top/tests/samples/$sample.tar.gz" -C "old-$sample" --strip-components 1
    db=old-$sample/harrow.db
    run show last --out "old-$sample"
    expect_says "$sample: an old store can be read" "$out" '^verdict '
    expect_rows "$sample: reading adds no view" 0 "SELECT count(*) FROM sqlite_master WHERE type = 'view'"
    run report last --out "old-$sample"
    expect_rows "$sample: after a report, the views cover its runs" \
        "$(query "SELECT run_id, 'n' || (node + 1), count(*) FROM ops GROUP BY 1, 2")" \
        'SELECT run_id, node, count(*) FROM v_ops GROUP BY 1, 2'
done
finish
