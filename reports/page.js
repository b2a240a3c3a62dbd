// Tables that fit the screen, their filters, the buttons that copy a command, and the legends that single out a curve.

// The edge of a scrolling table can cut 84508 to 845. So a table that is too wide wraps its rows and labels each cell.
function fitTables(root) {
  for (const table of root.querySelectorAll('.wide > table')) {
    const box = table.parentNode, heads = table.tHead.rows[0].cells, top = box.scrollTop;
    table.classList.remove('wrapped');
    if (box.scrollWidth <= box.clientWidth) continue;
    table.classList.add('wrapped');
    for (const cell of table.querySelectorAll('td')) cell.dataset.label = heads[cell.cellIndex].textContent;
    box.scrollTop = top;
  }
}
fitTables(document);
addEventListener('hashchange', () => {
  for (const details of document.querySelectorAll(':target > details')) details.open = true;
});
addEventListener('resize', () => fitTables(document));
addEventListener('toggle', e => fitTables(e.target), true);

for (const button of document.querySelectorAll('.replay button')) button.onclick = async () => {
  const code = button.parentNode.querySelector('code');
  try { await navigator.clipboard.writeText(code.textContent); }
  catch (e) { getSelection().selectAllChildren(code); document.execCommand('copy'); }
  button.textContent = 'Copied';
  setTimeout(() => button.textContent = 'Copy', 1500);
};
for (const input of document.querySelectorAll('input.filter')) input.oninput = () => {
  const section = input.closest('section'), wanted = input.value.toLowerCase();
  for (const folded of section.querySelectorAll('details')) folded.open = true;
  for (const row of section.querySelectorAll('tbody tr')) row.hidden = !row.textContent.toLowerCase().includes(wanted);
};
for (const key of document.querySelectorAll('.legend .series')) key.onpointerenter = key.onpointerleave = e => {
  const same = '.' + [...key.classList].join('.');
  for (const curve of key.closest('section').querySelectorAll('.plot .series'))
    curve.classList.toggle('faded', e.type === 'pointerenter' && !curve.matches(same));
};
