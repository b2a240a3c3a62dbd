-- The cells of one stored run, as `harrow help blocks` and `harrow help table-json` define them. Times are in ns.
-- Keep this file independent: change it from the descriptions, not from the code.
--
-- cells.py provides these temporary tables, from history.py:
--   run        one row with the warm-up, the end of the main phase, the normal duration and the deadlines
--   homes      the region of each client
--   estimates  the latency of each request without an answer. One that was never sent has no `op`
--   outages    of all clients, and of each region
--   failovers  the start of each fault after which service moved, and how long that took
--   surges

CREATE TEMP TABLE all_requests AS
  SELECT op, f AS kind, region, round(due_s * 1e9) AS due, round(start_s * 1e9) AS sent, round(end_s * 1e9) AS ended,
    coalesce(e.latency, round(latency_ms * 1e6)) AS latency, e.op IS NULL AS answered
  FROM v_ops LEFT JOIN estimates e USING (op) LEFT JOIN homes ON client = process % (SELECT count(*) FROM homes)
  WHERE phase = 'main'
  UNION ALL
  SELECT NULL, NULL, home, due, NULL, dropped, latency, FALSE FROM estimates WHERE op IS NULL;

-- A request that still waited for a client at the end is neither in time nor late, unless its deadline had passed.
CREATE TEMP TABLE requests AS
  SELECT r.*, CASE WHEN coalesce(sent, ended) IS NOT NULL OR finish - due > deadline
                   THEN answered AND latency <= deadline END AS in_time
  FROM all_requests r, run WHERE due >= warmup OR coalesce(sent, ended, 9e99) > warmup;
CREATE INDEX requests_by_due ON requests (due);

-- For each node of a fault of links, the number of its links that are affected.
CREATE TEMP VIEW degrees AS
  WITH links AS (
    SELECT fault, key AS sender, number AS receiver
    FROM fault_scopes, json_each('[' || replace(links, ' ', ',') || ']'), v_nodes
    WHERE value >> number & 1 AND key != number AND key IN (SELECT number FROM v_nodes))
  SELECT fault, node, count(*) AS links FROM links JOIN v_nodes ON number IN (sender, receiver) GROUP BY fault, node;

CREATE TEMP VIEW hits AS
  SELECT fault, node, node IS (SELECT node FROM v_roles r WHERE role = 'leader' AND r.start_s <= f.start_s
                               AND coalesce(r.end_s, 9e99) >= f.start_s ORDER BY term DESC, r.start_s DESC) AS leads
  FROM v_faults f, v_nodes
  WHERE instr(' ' || nodes || ' ', ' ' || node || ' ') OR nodes IS NULL AND node IN (
    SELECT node FROM degrees d WHERE d.fault = f.fault
    AND links = (SELECT max(links) FROM degrees WHERE fault = f.fault));

CREATE TEMP TABLE causes AS
  WITH roles AS (
    SELECT fault, CASE WHEN count(*) = (SELECT count(*) FROM v_nodes) THEN 'all nodes'
                       WHEN NOT EXISTS (SELECT 1 FROM v_roles r, v_faults f WHERE f.fault = hits.fault
                         AND role = 'leader' AND r.start_s <= f.start_s AND coalesce(r.end_s, 9e99) >= f.start_s)
                         THEN iif(count(*) > 1, count(*) || ' nodes', NULL)
                       WHEN count(*) = 1 THEN iif(max(leads), 'leader', 'follower')
                       WHEN max(leads)
                         THEN 'leader and ' || (count(*) - 1) || iif(count(*) = 2, ' follower', ' followers')
                       ELSE count(*) || ' followers' END AS role,
      iif(count(*) = 1, min(node), NULL) AS node
    FROM hits GROUP BY fault),
  timed AS (
    SELECT name || coalesce(', ' || role, '') AS title, node, round(start_s * 1e9) AS start,
      coalesce(round(end_s * 1e9), finish) AS stop
    FROM v_faults LEFT JOIN roles USING (fault), run
    UNION ALL
    SELECT 'surge', NULL, start, stop FROM surges)
  SELECT title, node, start, iif(stop - start >= 10e6, stop,
    min(start + 1e9, coalesce((SELECT min(start) FROM timed WHERE start >= t.start + 10e6), 9e99))) AS stop
  FROM timed t;

-- Each start and end, with the time for which it counts.
CREATE TEMP TABLE edges AS
  WITH times AS (SELECT start AS time FROM causes UNION SELECT stop FROM causes),
  gaps AS (SELECT time, time - lag(time, 1, -9e99) OVER (ORDER BY time) AS gap FROM times)
  SELECT time, max(iif(gap >= 10e6, time, NULL)) OVER (ORDER BY time) AS counts_as FROM gaps;

-- The main phase, cut wherever the active causes change. `title` is NULL if there are none. `node` is the only one
-- that the only cause hit.
CREATE TEMP TABLE stretches AS
  WITH cuts AS (SELECT 0 AS start UNION SELECT counts_as FROM edges, run WHERE counts_as < finish)
  SELECT start, lead(start, 1, finish) OVER (ORDER BY start) AS stop,
    (SELECT group_concat(title, ' + ') FROM (
       SELECT title FROM causes c JOIN edges a ON a.time = c.start JOIN edges b ON b.time = c.stop
       WHERE a.counts_as <= cuts.start AND cuts.start < b.counts_as ORDER BY title)) AS title,
    (SELECT iif(count(*) = 1, min(node), NULL) FROM causes c JOIN edges a ON a.time = c.start
     JOIN edges b ON b.time = c.stop WHERE a.counts_as <= cuts.start AND cuts.start < b.counts_as) AS node
  FROM cuts, run;

CREATE TEMP TABLE slowness AS
  SELECT max(default_deadline, coalesce(max(latency), 0)) AS slow
  FROM run LEFT JOIN requests ON due >= warmup AND due + latency <= (SELECT min(start) FROM causes);

-- For each stretch without a cause that follows one with a cause, the time until which the system recovers.
CREATE TEMP TABLE recoveries AS
  WITH RECURSIVE chain (start, stop, last) AS (
    SELECT start, stop, start FROM stretches WHERE title IS NULL AND start > 0
    UNION
    SELECT start, stop, (SELECT max(due) FROM requests, slowness
                         WHERE due >= last AND due < min(last + 1e9, stop - slow) AND latency > slow)
    FROM chain WHERE last IS NOT NULL),
  ends AS (SELECT start, stop, max(last) AS last FROM chain GROUP BY start)
  SELECT start, iif((SELECT latency > slow AND due >= last AND due > stop - 1e9 - slow FROM requests, slowness
                     WHERE due >= start AND due < stop - slow ORDER BY due DESC) AND last > start, stop,
                    last + (last > start)) AS stop
  FROM ends;

-- Each moment of the main phase lies in one period. `since` tells the blocks of single faults apart.
CREATE TEMP TABLE periods AS
  WITH active AS (
    SELECT title, node, iif(has_single_faults, start, NULL) AS since, start, stop FROM stretches, run
    WHERE title NOT NULL)
  SELECT iif(title = 'surge', 'surge', 'fault') AS kind, title, since, a.start, coalesce(r.stop, a.stop) AS stop,
    r.stop - r.start AS recovery, node
  FROM active a LEFT JOIN recoveries r ON r.start = a.stop
  UNION ALL
  SELECT 'calm', 'no fault', NULL, coalesce(r.stop, s.start), s.stop, NULL, NULL
  FROM stretches s LEFT JOIN recoveries r USING (start) WHERE title IS NULL;

CREATE TEMP TABLE placed AS
  SELECT p.kind, title, since, r.kind AS operation, due, latency, answered, in_time, op, node
  FROM requests r JOIN periods p ON p.rowid = (
    SELECT coalesce(iif(own.kind = 'calm' AND r.due + r.latency > own.stop, next.rowid, NULL), own.rowid)
    FROM periods own LEFT JOIN periods next ON next.start = own.stop AND next.kind != 'calm'
    WHERE own.start <= r.due AND r.due < own.stop);

CREATE TEMP TABLE parts AS
  SELECT iif(max(t.node = p.node), 'node', 'others') AS kind, title, since, operation, due, latency, answered, in_time
  FROM placed p JOIN v_tries t USING (op) WHERE p.node NOT NULL GROUP BY op;

-- The two parts of a block, and the blocks of the kinds `region` and `whole`, have the same requests again.
CREATE TEMP TABLE members AS
  SELECT kind, title, since, operation, due, latency, answered, in_time FROM placed
  UNION ALL
  SELECT p.* FROM parts p JOIN (SELECT title, since FROM parts GROUP BY title, since HAVING count(DISTINCT kind) = 2) b
    ON (p.title, p.since) IS (b.title, b.since)
  UNION ALL
  SELECT 'region', region, NULL, kind, due, latency, answered, in_time FROM requests WHERE region NOT NULL
  UNION ALL
  SELECT 'whole', 'whole run', NULL, kind, due, latency, answered, in_time FROM requests;

-- A cell is exact if `low` equals `high`.
CREATE TEMP TABLE cells (kind, title, since, metric, operation, low, high);
CREATE TEMP TABLE exact_cells (kind, title, since, metric, value);

-- The store does not say which kind harrow gave to an unsent request. So a percentile is lowest if only the unsent
-- requests below it have its kind, and highest if only those above it have.
INSERT INTO cells
  WITH kinds AS (SELECT DISTINCT kind AS own FROM requests WHERE kind NOT NULL),
  sure AS (
    SELECT kind, title, since, own, latency, operation NOT NULL OR (SELECT count(*) FROM kinds) = 1 AS is_sure
    FROM members JOIN kinds ON coalesce(operation, own) = own),
  ranks AS (
    SELECT *, sum(is_sure) OVER below AS sure_below, sum(NOT is_sure) OVER below AS unsure_below,
      sum(is_sure) OVER block AS sure, sum(NOT is_sure) OVER block AS unsure
    FROM sure WINDOW block AS (PARTITION BY kind, title, since, own), below AS (block ORDER BY latency))
  SELECT kind, title, since, 'latency_p' || p, own,
    min(latency) FILTER (WHERE 100 * (sure_below + unsure_below) >= p * (sure + unsure_below)) / 1e6,
    min(latency) FILTER (WHERE 100 * sure_below >= p * (sure + unsure - unsure_below)) / 1e6
  FROM ranks, (SELECT 50 AS p UNION SELECT 99) GROUP BY kind, title, since, own, p;

CREATE TEMP VIEW counts AS
  SELECT kind, title, since, count(*) AS requests, 100 * avg(NOT answered) AS unanswered, 100 * avg(in_time) AS served
  FROM members GROUP BY kind, title, since;
INSERT INTO exact_cells SELECT kind, title, since, 'requests', requests FROM counts;
INSERT INTO exact_cells SELECT kind, title, since, 'requests', 0
  FROM (SELECT kind, title, since FROM periods EXCEPT SELECT kind, title, since FROM counts);
INSERT INTO exact_cells SELECT kind, title, since, 'unanswered', unanswered FROM counts WHERE kind != 'region';
INSERT INTO exact_cells SELECT kind, title, since, 'served_in_time', served FROM counts;

INSERT INTO exact_cells
  WITH overlaps AS (
    SELECT o.rowid AS outage, o.stop - o.start AS length, p.rowid AS period, kind
    FROM outages o, run JOIN periods p ON min(o.start + normal, o.stop - 1) < p.stop AND p.start < o.stop
    WHERE region IS NULL)
  SELECT p.kind, title, since, 'longest_outage', coalesce(max(length), 0) / 1e6
  FROM periods p LEFT JOIN overlaps o ON period = p.rowid
    AND (p.kind != 'calm' OR outage NOT IN (SELECT outage FROM overlaps WHERE kind != 'calm'))
  GROUP BY p.kind, title, since
  UNION ALL
  SELECT kind, title, since, 'longest_outage',
    (SELECT coalesce(max(stop - start), 0) / 1e6 FROM outages WHERE region IS iif(kind = 'region', title, NULL))
  FROM counts WHERE kind IN ('region', 'whole');

INSERT INTO exact_cells
  WITH own AS (
    SELECT kind, title, since, length FROM failovers f JOIN periods p ON p.start <= f.start AND f.start < p.stop
    UNION ALL
    SELECT 'whole', 'whole run', NULL, length FROM failovers),
  ranks AS (
    SELECT *, row_number() OVER (block ORDER BY length) AS rank, count(*) OVER block AS count
    FROM own WINDOW block AS (PARTITION BY kind, title, since))
  SELECT kind, title, since, 'failover_median', avg(length) / 1e6 FROM ranks
  WHERE rank IN ((count + 1) / 2, count / 2 + 1) GROUP BY kind, title, since;

INSERT INTO exact_cells
  SELECT kind, title, since, 'recovery', max(recovery) / 1e6 FROM periods WHERE kind = 'fault'
  GROUP BY title, since;

INSERT INTO exact_cells
  WITH spans AS (
    SELECT kind, title, since, max(start, warmup) AS start, stop FROM periods, run
    WHERE kind != 'surge' AND stop > warmup
    UNION ALL
    SELECT 'whole', 'whole run', NULL, warmup, finish FROM run),
  sums AS (
    SELECT kind, title, since, sum(stop - start) AS length,
      sum((SELECT count(*) FROM all_requests WHERE answered AND ended > start AND ended <= stop)) AS answers,
      (SELECT count(*) FROM members, run WHERE (kind, title, since) IS (s.kind, s.title, s.since) AND due >= warmup)
        AS offered
    FROM spans s GROUP BY kind, title, since)
  SELECT kind, title, since, 'throughput', iif(closed_loop, answers, min(answers, offered)) * 1e9 / length
  FROM sums, run;

INSERT INTO exact_cells
  SELECT DISTINCT kind, title, since, 'surge_goodput', 1e9 / (SELECT sum(stop - start) FROM surges)
    * (SELECT count(*) FROM all_requests, surges WHERE answered AND ended >= start AND ended < stop)
  FROM periods WHERE kind = 'surge';

-- The second from a request has at least ten requests. It is whole if another request follows it.
INSERT INTO exact_cells
  WITH spans AS (
    SELECT stop AS start, coalesce((SELECT min(start) FROM causes WHERE start > s.stop), finish) AS stop
    FROM surges s, run),
  seconds AS (
    SELECT start, due, in_time, max(count(*) OVER second, 10) < count(*) OVER rest AS is_whole,
      CASE WHEN count(*) OVER second >= 10 THEN avg(in_time IS 1) OVER second
           WHEN count(*) OVER ten = 10 THEN avg(in_time IS 1) OVER ten END AS served
    FROM spans JOIN requests ON due >= start AND due < stop
    WINDOW later AS (PARTITION BY start ORDER BY due), second AS (later RANGE BETWEEN CURRENT ROW AND 1e9 FOLLOWING),
      ten AS (later ROWS BETWEEN CURRENT ROW AND 9 FOLLOWING),
      rest AS (later ROWS BETWEEN CURRENT ROW AND UNBOUNDED FOLLOWING)),
  lasting AS (
    SELECT *, min(iif(is_whole, served, 1)) OVER (PARTITION BY start ORDER BY due DESC) AS worst FROM seconds)
  SELECT DISTINCT kind, title, since, 'surge_recovery', (SELECT max(coalesce(
    (SELECT min(due) FROM lasting WHERE start = s.start AND in_time AND served >= 0.9 AND worst >= 0.5), stop) - start)
    / 1e6 FROM spans s)
  FROM periods WHERE kind = 'surge';

-- A block in which nothing happened has no cells.
INSERT INTO cells
  SELECT kind, title, since, metric, NULL, value, value FROM exact_cells c WHERE value NOT NULL AND EXISTS (
    SELECT 1 FROM exact_cells WHERE (kind, title, since) IS (c.kind, c.title, c.since)
    AND metric IN ('requests', 'longest_outage', 'failover_median') AND value > 0);
