// The history and the log lines as tables with filters, a page at a time.
/* global view, duration, firstIndex, fitTables */
/* exported List, opCells, lineCells */
const PAGE_ROWS = 100, NEIGHBOURS = 4;

function element(name, className, ...children) {
  const it = document.createElement(name);
  it.className = className;
  it.append(...children);
  return it;
}

function opCells(op) {
  const tries = op.tries && element('details', '', element('summary', '', op.tries.length + ' tries'),
    op.tries.join('\n'));
  return [['#' + op.id], [op.start.toFixed(6)], [op.status === 'pending' ? '' : duration(op.stop - op.start)],
    [op.client], [op.node], [element('span', 'chip ' + op.status, op.outcome)],
    [element('code', '', op.text), op.offending ? element('b', '', ' offending') : '',
      element('span', 'quiet', ' ', op.error), tries || '']];
}

const lineCells = line => [[line.start.toFixed(6)], [`${line.node} ${line.program}`], [element('code', '', line.text)]];

// Every word must occur, and none that begins with a minus. A number is never part of a longer one: k1 is not k10.
function wordsFilter(query) {
  const tests = (query.match(/-?"[^"]+"|\S+/g) || []).map(word => {
    const wanted = !/^-./.test(word), text = word.slice(wanted ? 0 : 1).replace(/^"(.+)"$/, '$1');
    const source = text.replace(/[.*+?^${}()|[\]\\]/g, '\\$&').replace(/^\d/, '(^|\\D)$&').replace(/\d$/, '$&(?!\\d)');
    return {pattern: new RegExp(source, 'i'), wanted};
  });
  return text => tests.every(({pattern, wanted}) => pattern.test(text) === wanted);
}

class List {
  // `id` is that of the section. The user clicks on a row: onPick(item). A filter has changed: onFilter().
  constructor(id, items, cells, {onPick, onFilter}) {
    const section = document.getElementById(id), part = name => document.getElementById(`${id}-${name}`);
    Object.assign(this, {items, cells, onPick, part, first: 0, body: section.querySelector('tbody'),
      box: section.querySelector('.wide'), columns: [...section.querySelectorAll('th')]});
    for (const name of ['node', 'outcome'].filter(part))
      for (const value of [...new Set(items.map(item => item[name]))].filter(Boolean).sort())
        part(name).add(new Option(value, value));
    this.filters = ['filter', 'node', 'outcome'].map(part).filter(Boolean);
    for (const input of this.filters) input.oninput = input.onchange = () => {
      if (this.query === this.filters.map(it => it.value).join()) return;
      if (part('scope').value === 'around') part('scope').value = 'all';
      this.filter();
      this.open();
      onFilter();
    };
    this.fold = section.querySelector('details');
    this.fold.ontoggle = () => this.scrollToOpened();
    part('scope').onchange = () => this.open();
    part('earlier').onclick = () => this.turnTo(this.first - PAGE_ROWS);
    part('later').onclick = () => this.turnTo(this.first + PAGE_ROWS);
    this.filter();
  }

  filter() {
    const [query, node, outcome] = this.filters.map(input => input.value), matches = wordsFilter(query);
    this.query = this.filters.map(it => it.value).join();
    const words = it => it.status ? `#${it.id} client ${it.client} ${it.node} ${it.outcome} ${it.text} ${it.error}` :
      `${it.node} ${it.program} ${it.text}`;
    for (const it of this.items)
      it.filteredOut = node && it.node !== node || outcome && it.outcome !== outcome || query && !matches(words(it));
  }

  // Lists what the scope and the filters allow, and scrolls to an item, or else to a time.
  open(item, time = view.from) {
    const near = (_, i) => this.items.slice(Math.max(0, i - NEIGHBOURS), i + NEIGHBOURS + 1).some(it => it.offending);
    const scopes = {around: near, shown: it => it.start <= view.to && it.stop >= view.from, all: () => true};
    const scope = this.part('scope').value;
    this.listed = this.items.filter(scopes[scope]).filter(it => !it.filteredOut);
    const atTime = scope === 'around' ? 0 : firstIndex(this.listed, it => it.start >= time);
    const index = item ? this.listed.indexOf(item) : Math.min(atTime, this.listed.length - 1);
    this.turnTo(Math.min(index - PAGE_ROWS / 2, this.listed.length - PAGE_ROWS));
    this.opened = index > 0 && this.body.rows[index - this.first];
    this.scrollToOpened();
  }

  // A folded list cannot scroll.
  scrollToOpened() {
    if (this.opened) this.box.scrollTop = this.opened.offsetTop - this.box.clientHeight / 3;
  }

  // Widens the scope and clears the filters if they hide the item.
  reveal(item) {
    this.fold.open = true;
    if (item.filteredOut) {
      for (const input of this.filters) input.value = '';
      this.filter();
    }
    if (!this.listed.includes(item)) this.part('scope').value = 'all';
    this.open(item);
  }

  turnTo(first) {
    this.first = Math.max(0, first);
    const page = this.listed.slice(this.first, this.first + PAGE_ROWS), end = this.first + page.length;
    const count = n => n.toLocaleString('en');
    this.body.replaceChildren(...page.map((item, i) => this.row(item, page[i - 1])));
    fitTables(this.box);
    this.box.scrollTop = 0;
    this.part('count').textContent =
      page.length ? `${count(this.first + 1)} to ${count(end)} of ${count(this.listed.length)}` : 'nothing matches';
    this.part('earlier').disabled = this.first === 0;
    this.part('later').disabled = end >= this.listed.length;
  }

  row(item, before) {
    const cells = this.cells(item).map((cell, i) => element('td', this.columns[i].className, ...cell));
    const row = element('tr', '', ...cells);
    row.classList.toggle('offending', Boolean(item.offending));
    row.classList.toggle('selected', item === view.selected);
    row.classList.toggle('gap', this.part('scope').value === 'around' && Boolean(before) && item.id > before.id + 1);
    if (item.status) row.dataset.op = item.id;
    row.tabIndex = 0;
    row.onclick = row.onkeydown = e => {
      if (e.target.closest('details') !== this.fold) return;
      if (e.key ? e.key !== 'Enter' : !getSelection().isCollapsed) return;
      for (const other of this.body.rows) other.classList.toggle('selected', other === row);
      this.onPick(item);
    };
    return row;
  }
}
