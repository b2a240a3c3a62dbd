// The data of the timeline, as timeline.lua and lists.c wrote them, with all times in seconds.
/* exported data, ops, opsById, lines, faults, duration, moment, describeOp, firstIndex, nodeName */
const data = JSON.parse(document.getElementById('timeline-data').textContent);
const STATUSES = ['pending', 'ok', 'fail', 'info'];
const nodeName = number => number ? data.names[number - 1] || 'n' + number : '';
const moment = s => s.toFixed(6) + ' s';
const duration = s => {
  const [scale, unit] = s >= 1 ? [1, 's'] : s >= 1e-3 ? [1e3, 'ms'] : [1e6, 'µs'];
  return +(s * scale).toPrecision(3) + ' ' + unit;
};

// The index of the first item that passes the test. All later items must pass it, too.
function firstIndex(items, test) {
  let low = 0, high = items.length;
  while (low < high) {
    const middle = (low + high) >> 1;
    if (test(items[middle])) high = middle;
    else low = middle + 1;
  }
  return low;
}

function readOps() {
  const offending = new Set(data.offending), extra = new Set(data.extra);
  let id = 0, us = 0;
  return data.ops.map(([idStep, usStep, took, client, node, status, text, waited = 0, error = '']) => {
    id += idStep;
    us += usStep;
    if (extra.has(id)) text += ' (extra)';
    return {id, start: us / 1e6, stop: status ? (us + took) / 1e6 : data.stop, latency: (took + waited) / 1e6, client,
      node: nodeName(node), status: STATUSES[status], outcome: data.outcomes[STATUSES[status]], text, error,
      colour: status ? STATUSES[status] : 'late', offending: offending.has(id), extra: extra.has(id), tries: null};
  });
}

function describeOp(op) {
  const end = op.status === 'pending' ? '' : ` to ${moment(op.stop)} (${duration(op.stop - op.start)})`;
  return [`#${op.id} ${op.text}: ${op.outcome} ${op.error}`, `client ${op.client} ${op.node && 'on ' + op.node}`,
    moment(op.start) + end, ...op.tries || []].join('\n');
}

const ops = readOps(), opsById = new Map(ops.map(op => [op.id, op]));
for (const [id, node, start, took, outcome] of data.tries) {
  const op = opsById.get(id);
  if (!op.tries) op.tries = [];
  op.tries.push(`try on ${nodeName(node)} at ${moment(start / 1e6)}: ${outcome} after ${duration(took / 1e6)}`);
}
const lines = data.lines.map(([us, node, program, text]) => ({start: us / 1e6, stop: us / 1e6, node: nodeName(node),
  program, text, colour: 'ink'}));
const faults = data.lanes.faults.flatMap(lane => lane.bars);
