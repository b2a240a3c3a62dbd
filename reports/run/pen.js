// Draws on a canvas, in times and lanes, and remembers what is where for the pointer.
/* exported Pen, drawLanes, showTip, hideTip, onRedraw */
const LANE_HEIGHT = 23, LANE_SPACE = 4, PADDING = 7;
const FONT = '12px system-ui, sans-serif', BOLD = '600 ' + FONT;

// How much of its colour each look of a bar has, and the colour of its text.
const LOOKS = {solid: [1, 'card'], tint: [0.24, 'ink'], quiet: [0.13, 'muted'], hatched: [0.1, 'ink'],
  boxed: [0.13, 'ink'], point: [0, 'ink']};

class Pen {
  // `scale` has the times `from` and `to`, the width `left` of the labels, `ticks` for the grid, and coloured `bands`.
  constructor(canvas, height, scale) {
    const width = canvas.clientWidth;
    canvas.style.height = height + 'px';
    canvas.width = Math.round(width * devicePixelRatio);
    canvas.height = Math.round(height * devicePixelRatio);
    Object.assign(this, scale, {width, height, context: canvas.getContext('2d'), targets: [],
      style: getComputedStyle(canvas), colours: new Map()});
    this.context.scale(devicePixelRatio, devicePixelRatio);
    this.context.font = FONT;
    this.context.textBaseline = 'middle';
  }

  grid(height = this.height) {
    for (const tick of this.ticks) this.use('line', 0.7).fillRect(Math.round(this.x(tick.at)), 0, 1, height);
    for (const band of this.bands.filter(it => this.shows(it)))
      this.bar(band, 0, height, band.colour, band.start === band.stop ? 0.7 : band.colour === 'late' ? 0.3 : 0.09);
    return this;
  }

  // Labels the ticks that have room, the first ones first.
  axis(y) {
    const taken = [];
    for (const {at, text} of this.ticks) {
      const size = this.measure(text), left = Math.min(this.x(at) - size / 2, this.width - size);
      if (taken.some(([from, to]) => left < to + 10 && left + size > from - 10)) continue;
      taken.push([left, left + size]);
      this.text(text, left, y, 'muted');
    }
    return this;
  }

  x(time) {
    const share = (time - this.from) / (this.to - this.from);
    return this.left + Math.max(0, Math.min(share, 1)) * (this.width - this.left);
  }

  shows(item) {
    return item.start <= this.to && item.stop >= this.from;
  }

  // A colour is "#rrggbb" or a name in page.css.
  use(colour, opacity = 1) {
    if (!this.colours.has(colour)) this.colours.set(colour, this.style.getPropertyValue('--' + colour) || colour);
    if (colour !== this.colour) this.context.fillStyle = this.context.strokeStyle = this.colours.get(colour);
    this.colour = colour;
    this.context.globalAlpha = opacity;
    return this.context;
  }

  measure(text) {
    return this.context.measureText(text).width;
  }

  text(text, x, y, colour = 'ink', align = 'left') {
    this.use(colour).textAlign = align;
    this.context.fillText(text, x, y);
  }

  label(text, y, colour = 'muted') {
    this.text(text, this.left - 8, y, colour, 'right');
  }

  // Writes as much of the text as fits between two places.
  textWithin(text, left, right, y, colour) {
    let fitting = Math.min(text.length, Math.ceil(text.length * (right - left) / this.measure(text)));
    const shortened = () => fitting < text.length ? text.slice(0, fitting).trimEnd() + '…' : text;
    while (fitting > 0 && this.measure(shortened()) > right - left) fitting--;
    if (fitting >= Math.min(text.length, 4)) this.text(shortened(), left, y, colour);
  }

  // The box of a span is wide enough to be seen.
  box({start, stop}, y, height) {
    const x = Math.min(this.x(start), this.width - 1.5);
    return {x, y, width: Math.max(this.x(stop) - x, 1.5), height};
  }

  bar(span, y, height, colour, opacity) {
    const box = this.box(span, y, height);
    this.use(colour, opacity).fillRect(box.x, y, box.width, height);
    return box;
  }

  // Returns the context with a path that can be filled or stroked.
  rounded({x, y, width, height}, colour, opacity, radius = 4) {
    const context = this.use(colour, opacity);
    context.beginPath();
    context.roundRect(x, y, width, height, radius);
    context.lineWidth = 1.5;
    return context;
  }

  target(box, describe, item) {
    this.targets.push({box, describe, item});
  }

  // The nearest target within reach of a finger; of several, the one that was drawn last.
  targetAt(x, y) {
    let best = null, least = 8;
    for (const target of this.targets) {
      const {box} = target, outside = (at, low, size) => Math.max(low - at, at - low - size, 0);
      const distance = outside(x, box.x, box.width) + 2 * outside(y, box.y, box.height);
      if (distance <= least) [best, least] = [target, distance];
    }
    return best;
  }
}

function drawBar(pen, {look, colour}, box) {
  const {x, y, width, height} = box, middle = y + height / 2;
  if (look === 'stripe') return pen.use(colour).fillRect(x, y + height - 3, width, 3);
  if (look === 'point') return pen.rounded({x: x - 6, y: middle - 6, width: 12, height: 12}, colour, 1, 6).fill();
  for (let at = x + 3; look === 'trail' && at < x + width; at += 6)
    pen.use(colour).fillRect(at, y + height - 3, 2, 1.5);
  if (look === 'trail') return;
  const inner = {...box, width: width > 4 ? width - 1 : width};
  pen.rounded(inner, 'card', 1).fill();
  const context = pen.rounded(inner, colour, width > 4 || look === 'quiet' ? LOOKS[look][0] : 0.8);
  context.fill();
  if (look === 'boxed') return pen.use(colour).stroke();
  context.save();
  context.clip();
  if (look === 'tint') pen.use(colour).fillRect(x, y, 2.5, height);
  for (let at = x; look === 'hatched' && at < x + width; at += 4) pen.use(colour, 0.08).fillRect(at, y, 1, height);
  context.restore();
}

// A label never crosses the edge of its bar. If the bar is too short for it, it stands in the free room beside the bar.
// Returns where it ends.
function drawLabel(pen, bar, box, free) {
  const right = box.x + box.width, inset = bar.look === 'point' ? PADDING + 5 : PADDING;
  const y = box.y + box.height / 2 + 0.5;
  const places = [[box.x + inset, right - 4], [right + inset, free.to - 4], [free.from + 4, box.x - inset]]
    .slice(0, ['tint', 'boxed', 'point'].includes(bar.look) ? 3 : 1);
  const texts = [bar.text, bar.short].filter(Boolean), room = ([from, to]) => to - from;
  const fitting = places.flatMap(place => texts.map(text => [text, place]))
    .find(([text, place]) => pen.measure(text) <= room(place));
  const [text, place] = fitting || [texts.pop(), places.reduce((a, b) => room(b) > room(a) ? b : a)];
  if (!fitting && room(place) < 60) return right;
  const size = Math.min(pen.measure(text), room(place)), left = place === places[2] ? place[1] - size : place[0];
  pen.textWithin(text, left, left + size + 0.1, y, place === places[0] ? LOOKS[bar.look][1] : 'ink');
  return Math.max(right, left + size);
}

// Draws the lanes of lanes.lua, with `below` more pixels for an axis. describe(lane, bar) is for the pointer.
function drawLanes(canvas, lanes, scale, describe, below = 0) {
  const heightOf = lane => lane.height || LANE_HEIGHT;
  const top = scale.top || 1, height = lanes.reduce((sum, lane) => sum + heightOf(lane) + (lane.gap || 0), top);
  const pen = new Pen(canvas, height + below, scale).grid(height);
  let y = top;
  for (const lane of lanes) {
    y += lane.gap || 0;
    const bars = lane.bars.filter(bar => pen.shows(bar))
      .map(bar => [bar, pen.box(bar, y, heightOf(lane) - LANE_SPACE)]);
    pen.context.font = lane.stressed ? BOLD : FONT;
    pen.label(lane.name, y + (heightOf(lane) - LANE_SPACE) / 2 + 0.5, lane.stressed ? 'ink' : 'muted');
    pen.context.font = heightOf(lane) > LANE_HEIGHT ? '13.5px system-ui, sans-serif' : FONT;
    for (const [bar, box] of bars) drawBar(pen, bar, box);
    let from = pen.left;
    bars.filter(([bar]) => bar.text).forEach(([bar, box], i, all) => {
      if (heightOf(lane) >= LANE_HEIGHT)
        from = drawLabel(pen, bar, box, {from, to: all[i + 1] ? all[i + 1][1].x : pen.width});
      pen.target(box, () => describe(lane, bar), bar);
    });
    y += heightOf(lane);
  }
  return pen;
}

const tip = document.body.appendChild(Object.assign(document.createElement('div'), {id: 'tip', hidden: true}));
const hideTip = () => tip.hidden = true;
addEventListener('scroll', hideTip);

function showTip(e, text) {
  Object.assign(tip, {hidden: !text, textContent: text});
  tip.style.left = Math.max(0, Math.min(e.clientX + 12, document.body.clientWidth - tip.offsetWidth)) + 'px';
  tip.style.top = Math.min(e.clientY + 18, innerHeight - tip.offsetHeight) + 'px';
}

// Calls `draw` whenever the element has a new width, as when it is unfolded, or the colours change.
function onRedraw(element, draw) {
  let width = 0;
  const drawIfWider = () => width !== element.clientWidth && (width = element.clientWidth) && draw();
  new ResizeObserver(() => requestAnimationFrame(drawIfWider)).observe(element);
  matchMedia('(prefers-color-scheme: dark)').addEventListener('change', draw);
  drawIfWider();
}
