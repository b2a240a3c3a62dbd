// Draws the pictures of failures that scene.lua laid out, and steps through the longest valid orders.
/* global drawLanes, showTip, hideTip, onRedraw */
const SCENE_AXIS_HEIGHT = 22, POINT_RADIUS = 7;

// Puts the linearization point of each operation on its bar, as early as it can be.
function drawPoints(pen, ops) {
  let x = 0;
  pen.context.font = '600 10px system-ui, sans-serif';
  ops.forEach((op, i) => {
    const target = pen.targets.find(({item}) => item.op === op);
    if (!target) return;
    const {box, item} = target, end = item.colour === 'info' ? pen.width : box.x + box.width - 8;
    x = Math.max(x, Math.min(Math.max(x + 10, box.x + 9), end));
    const size = 2 * POINT_RADIUS;
    pen.rounded({x: x - size / 2, y: box.y - size / 2, width: size, height: size}, 'ink', 1, POINT_RADIUS).fill();
    pen.text(i + 1, x, box.y + 0.5, 'card', 'center');
  });
}

for (const scene of document.querySelectorAll('.scene')) {
  const canvas = scene.querySelector('canvas'), picture = JSON.parse(scene.querySelector('script').textContent);
  const orders = [...scene.querySelectorAll('.order')], fold = orders.length && orders[0].closest('details');
  let pen, order = 0, step = Infinity;

  const drawOrder = () => {
    order = Math.max(0, Math.min(order, orders.length - 1));
    orders.forEach((it, i) => it.hidden = i !== order);
    const rows = [...orders[order].querySelectorAll('tr.step')];
    step = Math.max(0, Math.min(step, rows.length));
    rows.forEach((row, i) => row.classList.toggle('later', i >= step));
    drawPoints(pen, rows.slice(0, step).map(row => +row.querySelector('[data-op]').dataset.op));
    fold.querySelector('output').textContent = `${step} of ${rows.length} operations` +
      (orders.length > 1 ? `, order ${order + 1} of ${orders.length}` : '') + '; arrow keys step';
  };
  const draw = () => {
    const left = 12 + 7 * Math.max(...picture.lanes.map(lane => lane.name.length));
    pen = drawLanes(canvas, picture.lanes, {...picture, from: 0, to: 1, left, top: POINT_RADIUS},
      (lane, bar) => [`${lane.name}: ${bar.text}`, bar.tip].join('\n'), SCENE_AXIS_HEIGHT);
    pen.axis(pen.height - 8);
    if (fold.open) drawOrder();
  };
  const move = (steps, others) => {
    step = others ? Infinity : step + steps;
    order += others;
    draw();
  };

  onRedraw(scene, draw);
  canvas.onpointerleave = e => e.pointerType === 'mouse' && hideTip();
  canvas.onpointermove = canvas.onpointerdown = e => {
    const target = pen.targetAt(e.offsetX, e.offsetY);
    showTip(e, target && target.describe());
  };
  if (!fold) continue;
  fold.ontoggle = draw;
  for (const button of fold.querySelectorAll('button'))
    button.onclick = () => move(+button.dataset.steps, +button.dataset.orders);
  fold.onkeydown = e => {
    const by = {ArrowLeft: [-1, 0], ArrowRight: [1, 0], ArrowUp: [0, -1], ArrowDown: [0, 1]}[e.key];
    if (!by || e.ctrlKey || e.altKey || e.metaKey || (by[1] && orders.length < 2)) return;
    e.preventDefault();
    move(...by);
  };
}
