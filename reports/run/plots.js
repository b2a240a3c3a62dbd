// The plots of the timeline: load, throughput, latency, lag, risk and the nodes' metrics. They are drawn anew for the
// time that is shown.
/* global data, ops, faults, duration, describeOp, firstIndex, nodeName, Pen, niceStep, timeScale, veil */
/* exported plotPanels */
const PLOT_HEIGHT = 96, PLOT_TOP = 8, OUTCOMES = ['ok', 'fail', 'info'];
const FAULT_SHADE = 0.12 / Math.max(2, data.lanes.faults.length); // faults at once add up
const completed = ops.filter(op => op.status !== 'pending' && !op.extra);
const compact = n => n.toLocaleString('en', {notation: 'compact'});

// `share` maps a value to 0 at the bottom and 1 at the top. Returns the pen, and a function from values to y.
function openPlot(canvas, share, ticks, format) {
  const pen = new Pen(canvas, PLOT_HEIGHT + 1, timeScale()).grid();
  const y = value => PLOT_HEIGHT - share(value) * (PLOT_HEIGHT - PLOT_TOP);
  for (const fault of faults) if (pen.shows(fault)) pen.bar(fault, 0, PLOT_HEIGHT, fault.colour, FAULT_SHADE);
  for (const tick of ticks) {
    pen.use('line', 0.7).fillRect(pen.left, Math.round(y(tick)), pen.width, 1);
    pen.label(format(tick), Math.min(y(tick), PLOT_HEIGHT - 5));
  }
  return [pen, y];
}

// The axis is logarithmic in 1 + value, so that it has a place for 0.
function openLogPlot(canvas, most, format) {
  const decades = Math.ceil(Math.log10(Math.max(most, 10)));
  const ticks = [0, ...Array.from({length: decades}, (_, i) => 10 ** (i + 1))];
  return openPlot(canvas, value => Math.log1p(value) / Math.log1p(10 ** decades), ticks, format);
}

// A value that is not a number leaves a gap.
function drawCurve(pen, y, points, colour) {
  const context = pen.use(colour);
  context.lineWidth = 1.5;
  context.beginPath();
  points.forEach(([time, value], i) => {
    if (!Number.isFinite(value)) return;
    if (!i || !Number.isFinite(points[i - 1][1])) context.moveTo(pen.x(time) - 1, y(value));
    context.lineTo(pen.x(time), y(value));
  });
  context.stroke();
}

// Sorts the completed operations by their `start` or `stop` into bins at round times, so that panning changes no bin.
function binsOf(canvas, {from, to}, edge) {
  const count = completed.reduce((sum, op) => sum + (op[edge] >= from && op[edge] <= to), 0);
  const step = niceStep((to - from) / Math.max(10, Math.min(count / 5, canvas.clientWidth / 6)));
  const first = Math.floor(from / step);
  const bins = Array.from({length: Math.ceil(to / step - 1e-9) - first}, (_, i) => ({ok: [], fail: [], info: [],
    start: Math.max((first + i) * step, data.start), stop: Math.min((first + i + 1) * step, data.stop)}));
  for (const op of completed) {
    const bin = bins[Math.floor(Math.min(op[edge], data.stop - 1e-7) / step) - first];
    if (bin) bin[op.status].push(op);
  }
  // A sliver at the edge of the run would give an absurd rate.
  return bins.map(bin => ({...bin, seconds: Math.max(bin.stop - bin.start, step / 4)}));
}

// Each row of data.load has a start, a stop, and a rate for each of data.loadCurves. Retries can dwarf the other rates.
function drawLoad(canvas, {from, to}) {
  const rows = data.load.map(([start, stop, ...rates]) => ({start, stop, rates}))
    .filter(row => row.start < to && row.stop > from);
  const [pen, y] = openLogPlot(canvas, Math.max(0, ...rows.flatMap(row => row.rates)), value => compact(value) + '/s');
  data.loadCurves.forEach(([colour], i) =>
    drawCurve(pen, y, rows.flatMap(row => [[row.start, row.rates[i]], [row.stop, row.rates[i]]]), colour));
  for (const row of rows)
    pen.target(pen.box(row, 0, PLOT_HEIGHT),
      () => data.loadCurves.map(([, name], i) => `${name}: ${compact(row.rates[i])}/s`).join('\n'));
  return pen;
}

function drawThroughput(canvas, shown) {
  const bins = binsOf(canvas, shown, 'stop'), rate = (bin, outcome) => bin[outcome].length / bin.seconds;
  const most = Math.max(1, ...bins.map(bin => OUTCOMES.reduce((sum, outcome) => sum + rate(bin, outcome), 0)));
  const step = niceStep(most / 3), ticks = [0, 1, 2, 3].map(i => i * step).filter(tick => tick <= most);
  const [pen, y] = openPlot(canvas, value => value / most, ticks, value => compact(value) + '/s');
  for (const bin of bins) {
    const left = Math.round(pen.x(bin.start));
    let sum = 0;
    for (const outcome of OUTCOMES) {
      const bottom = y(sum);
      sum += rate(bin, outcome);
      pen.use(outcome, 0.7).fillRect(left, y(sum), Math.round(pen.x(bin.stop)) - left - 1, bottom - y(sum));
    }
    pen.target(pen.box(bin, 0, PLOT_HEIGHT), () => `completed in ${duration(bin.stop - bin.start)}: ` +
      OUTCOMES.map(outcome => `${bin[outcome].length} ${data.outcomes[outcome]}`).join(', '));
  }
  veil(pen, data.opsKept);
  return pen;
}

// The percentiles also count requests that have no point, because they never ended or were never sent.
function drawLatency(canvas, shown) {
  const bins = binsOf(canvas, shown, 'start'), log = seconds => Math.log10(Math.max(seconds, 1e-6));
  const points = OUTCOMES.flatMap(outcome => bins.flatMap(bin => bin[outcome]));
  const steps = data.percentiles.filter(step => step.start < shown.to && step.stop > shown.from);
  const latencies = points.map(op => op.latency).concat(steps.flatMap(step => step.p50 ? [step.p50, step.p99] : []),
    data.limits.map(limit => limit.y / 1e3));
  const low = Math.floor(log(latencies.reduce((a, b) => Math.min(a, b), latencies.length ? 1e9 : 1e-3)));
  const high = Math.max(low + 1, Math.ceil(log(latencies.reduce((a, b) => Math.max(a, b), 0))));
  const ticks = Array.from({length: high - low + 1}, (_, i) => 10 ** (low + i))
    .filter((_, i) => high - low < 5 || i % 2 === 0);
  const [pen, y] = openPlot(canvas, value => (log(value) - low) / (high - low), ticks, duration), taken = new Map();
  for (const op of points) {
    if (op.start < pen.from || op.start > pen.to) continue;
    const box = {x: pen.x(op.start) - 1, y: y(op.latency) - 1, width: 2, height: 2};
    const cell = (box.x >> 1) * PLOT_HEIGHT + (box.y >> 1);
    if (taken.get(cell) === op.status) continue;
    taken.set(cell, op.status);
    pen.use(op.status, op.status === 'ok' ? 0.35 : 0.8).fillRect(box.x, box.y, box.width, box.height);
    pen.target(box, () => describeOp(op), op);
  }
  for (const rank of ['p50', 'p99'])
    drawCurve(pen, y, steps.flatMap(step => [[step.start, step[rank]], [step.stop, step[rank]]]), rank);
  for (const limit of data.limits) {
    const top = Math.round(y(limit.y / 1e3));
    pen.use('bad').fillRect(pen.left, top, pen.width, 1);
    pen.text(limit.label, pen.left + 6, top + (top > 2 * PLOT_TOP ? -PLOT_TOP : PLOT_TOP), 'bad');
  }
  veil(pen, data.opsKept);
  return pen;
}

function drawLag(canvas, {from, to}) {
  const after = seconds => firstIndex(data.lag, row => row[0] > seconds);
  const rows = data.lag.slice(Math.max(0, after(from) - 1), after(to) + 1);
  const [pen, y] = openLogPlot(canvas, rows.reduce((most, row) => Math.max(most, ...row.slice(1)), 0), compact);
  for (let node = 1, left = pen.left + 6; node < data.lag[0].length; node++) {
    const colour = 'curve' + (node - 1) % 8;
    const steps = rows.flatMap((row, i) => [row, rows[i + 1] || row].map(([time]) => [time, row[node]]));
    drawCurve(pen, y, steps, colour);
    if (rows.every(row => row[node] === false)) continue;
    pen.text(nodeName(node), left, 17, colour);
    left += pen.measure(nodeName(node)) + 12;
  }
  for (const [time, ...lags] of rows)
    pen.target({x: pen.x(time), y: 0, width: 1, height: PLOT_HEIGHT},
      () => lags.map((lag, i) => `${nodeName(i + 1)}: ${lag === false ? 'unknown' : lag}`).join('\n'));
  return pen;
}

function drawRisk(canvas) {
  const percent = share => Math.round(100 * share) + ' %', [pen, y] = openPlot(canvas, share => share, [0, 1], percent);
  drawCurve(pen, y, data.risk, 'bad');
  for (const [time, share] of data.risk.filter(([time]) => pen.shows({start: time, stop: time}))) {
    const box = {x: pen.x(time) - 3, y: y(share) - 3, width: 6, height: 6};
    pen.rounded(box, 'bad').fill();
    pen.target(box, () => `from ${time.toFixed(4)} s: ${percent(share)} fail`);
  }
  return pen;
}

// The axis covers only the values that are shown, so that a small change of a large counter can be seen. Its step is
// large enough for the five digits of a label.
function openMetricPlot(canvas, values) {
  const least = values.reduce((a, b) => Math.min(a, b), values[0] || 0);
  const most = values.reduce((a, b) => Math.max(a, b), least), size = Math.max(-least, most);
  const step = niceStep(Math.max(most / 3 - least / 3, size / 5e3, values.every(Number.isInteger) ? 1 : 1e-300));
  const first = Math.floor(least / step), steps = Math.max(1, Math.ceil(most / step) - first);
  const notation = step < 1e-6 || size >= 1e15 ? 'scientific' : 'compact';
  return openPlot(canvas, value => (value / step - first) / steps,
    Array.from({length: steps + 1}, (_, i) => (first + i) * step),
    tick => tick.toLocaleString('en', {notation, maximumSignificantDigits: 5}));
}

function drawMetric(canvas, {from, to}, series) {
  const after = (points, seconds) => firstIndex(points, ([time]) => time > seconds);
  const lines = series.lines.map(({node, points}) =>
    ({node, points: points.slice(Math.max(0, after(points, from) - 1), after(points, to) + 1)}));
  const all = lines.flatMap(line => line.points);
  const [pen, y] = openMetricPlot(canvas, all.map(([, value]) => value).filter(Number.isFinite));
  for (const {node, points} of lines) drawCurve(pen, y, points, 'curve' + (node - 1) % 8);

  // The nodes answer a scrape at slightly different times, so a tip includes the next two pixels.
  const describe = time => lines.map(({node, points}) => {
    const [, value] = points[after(points, time + 2 * (to - from) / pen.width) - 1] || [];
    return `${nodeName(node)}: ${Number.isFinite(value) ? value : 'unknown'}`;
  }).join('\n');
  for (const [time] of all) pen.target({x: pen.x(time), y: 0, width: 1, height: PLOT_HEIGHT}, () => describe(time));
  return pen;
}

const plotPanels = {load: drawLoad, throughput: drawThroughput, latency: drawLatency, lag: drawLag, risk: drawRisk};
for (const [i, series] of data.metrics.entries())
  plotPanels['metric' + (i + 1)] = (canvas, shown) => drawMetric(canvas, shown, series);
