// Connects the parts of the timeline: redraws the panels, describes what the pointer is on, and follows links into it.
/* global data, ops, opsById, lines, moment, view, timeline, timeAt, showAround, showFailure, startControls */
/* global lanePanels, plotPanels, List, opCells, lineCells, showTip, hideTip, onRedraw */
const byId = id => document.getElementById(id);
const panels = {...lanePanels, ...plotPanels}, pens = new Map(), cursor = byId('cursor');
let frame = 0;

function hidePointer() {
  hideTip();
  cursor.hidden = true;
}

function redraw() {
  const decimals = Math.max(1, 2 - Math.floor(Math.log10(view.to - view.from)));
  byId('shown').textContent = `${view.from.toFixed(decimals)} to ${view.to.toFixed(decimals)} s`;
  if (byId('span')) byId('span').textContent = `${view.from.toFixed(3)}..${(view.to + 1e-3).toFixed(3)}`;
  hidePointer();
  cancelAnimationFrame(frame);
  frame = requestAnimationFrame(drawPanels);
}

function drawPanels() {
  for (const canvas of timeline.querySelectorAll('canvas'))
    pens.set(canvas, panels[canvas.dataset.panel](canvas, view));
}

// Returns the operation or log line under the pointer, if there is one.
function point(e) {
  const pen = e.target.dataset.panel !== 'overview' && pens.get(e.target);
  hidePointer();
  if (!pen || e.offsetX < pen.left) return null;
  const target = pen.targetAt(e.offsetX, e.offsetY);
  showTip(e, target ? target.describe() : moment(timeAt(e.clientX)));
  cursor.hidden = false;
  cursor.style.left = e.clientX - timeline.getBoundingClientRect().left + 'px';
  return target && target.item && !target.item.look && target.item;
}

// Selects an item in its list, and scrolls the other list to its time.
function select(item) {
  view.selected = item;
  for (const list of lists) {
    if (list.items.includes(item)) list.reveal(item);
    else list.open(null, item.start);
  }
  drawPanels();
}

function jump(item) {
  showAround(item.start, item.stop, item.status ? 0.02 : 0.25);
  select(item);
}

const handlers = {onPick: jump, onFilter: redraw};
const lists = [['history', ops, opCells], ['logs', lines, lineCells]].filter(([id]) => byId(id))
  .map(([id, items, cells]) => new List(id, items, cells, handlers));

function jumpToOp(id) {
  if (opsById.has(id)) jump(opsById.get(id));
  else byId('history-count').textContent = `this page has no operation #${id}`;
}

addEventListener('click', e => {
  const {op, time} = (e.target.closest('a.jump') || {dataset: {}}).dataset;
  if (op) jumpToOp(+op);
  else if (time) jump(lines.find(line => Math.abs(line.start - time) < 1.5e-6) || {start: +time, stop: +time});
});
if (byId('history')) byId('history-goto').onchange = byId('history-goto').onkeydown = e => {
  if (e.target.value && (!e.key || e.key === 'Enter')) jumpToOp(+e.target.value);
};
timeline.addEventListener('pointermove', e => e.buttons || point(e));
timeline.onpointerleave = e => e.pointerType === 'mouse' && hidePointer();
startControls(e => {
  const item = point(e);
  if (item) select(item);
});
view.listeners.push(redraw, () => lists.forEach(list => list.part('scope').value === 'shown' && list.open()));
showFailure();
onRedraw(timeline, drawPanels);
for (const list of lists) list.open(null, data.marks.length ? data.marks[0].start : data.start);
