// The copy button, the time cursor across the charts, rows and bars that light up together, and filters. CHART has the
// places of the axes, in units of the drawing.
/* global CHART */
(() => {
const all = (query, root = document) => [...root.querySelectorAll(query)];
for (const button of all('.replay button')) button.onclick = async () => {
  const code = button.parentNode.querySelector('code');
  try { await navigator.clipboard.writeText(code.textContent); }
  catch (e) { getSelection().selectAllChildren(code); document.execCommand('copy'); }
  button.textContent = 'Copied';
  setTimeout(() => button.textContent = 'Copy', 1500);
};
const make = (chart, name, set) => {
  const it = document.createElementNS(chart.namespaceURI, name);
  for (const key in set) it.setAttribute(key, set[key]);
  return chart.appendChild(it);
};
const charts = all('svg.time').map(svg => ({svg,
  line: make(svg, 'line', {class: 'cursor', y1: 0, y2: svg.dataset.bottom}),
  text: make(svg, 'text', {class: 'at', y: +svg.dataset.bottom + 16})}));
const show = (chart, x, label) => {
  for (const it of [chart.line, chart.text]) it.style.visibility = label ? 'visible' : 'hidden';
  chart.line.setAttribute('x1', x); chart.line.setAttribute('x2', x);
  chart.text.setAttribute('x', x); chart.text.textContent = label;
};
for (const chart of charts) {
  chart.svg.onpointermove = e => {
    const box = chart.svg.getBoundingClientRect(), {left, right, width} = CHART;
    const x = Math.min(right, Math.max(left, (e.clientX - box.left) / box.width * width));
    const {start, end} = chart.svg.dataset, at = +start + (x - left) / (right - left) * (end - start);
    for (const other of charts) show(other, x, at.toFixed(3) + ' s');
  };
  chart.svg.onpointerleave = () => charts.forEach(other => show(other, 0, ''));
}
// On a phone, each row of a table wraps, so its cells need the names of their columns; and ticks need a larger font.
for (const table of all(':not(.rows)>table')) {
  const names = all('thead th', table).flatMap(th => [th.textContent, ...Array(th.colSpan - 1).fill('')]);
  for (const row of all('tbody tr', table)) {
    let column = 0;
    for (const cell of row.cells) {
      if (names[column]) cell.dataset.name = names[column];
      column += cell.colSpan;
    }
  }
}
for (const text of all('svg.plot text, svg.time text.tick'))
  text.classList.toggle('figure', /^\s*(?!0\/s|0 %)\d.{0,6}\s*$/.test(text.textContent));
const glow = (e, on) => {
  const it = e.target.closest && e.target.closest('[data-op]');
  if (it) all('[data-op="' + it.dataset.op + '"]').forEach(same => same.classList.toggle('hot', on));
};
addEventListener('mouseover', e => glow(e, true));
addEventListener('mouseout', e => glow(e, false));
for (const input of all('input[type=search]:not([id])')) input.oninput = () => {
  const wanted = input.value.toLowerCase();
  for (const folded of all('details', input.closest('section'))) folded.open = true;
  for (const row of all('tbody tr', input.closest('section')))
    row.hidden = !row.textContent.toLowerCase().includes(wanted);
};
})();
