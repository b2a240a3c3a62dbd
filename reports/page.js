// The buttons that copy a command, the filters of tables, and the legends that single out a curve.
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
