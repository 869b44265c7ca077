'use strict';
(() => {
  const all = (selector, within = document) => [...within.querySelectorAll(selector)];
  const read = async (address) => {
    const answer = await fetch(address, { credentials: 'same-origin', cache: 'no-store' });
    if (!answer.ok) throw new Error(answer.status);
    return answer.text();
  };
  const parse = (text) => new DOMParser().parseFromString(text, 'text/html');

  // A link to a change opens it.
  const reveal = () => {
    const anchor = document.getElementById(location.hash.slice(1));
    const target = anchor && anchor.closest('details.change');
    if (target) {
      target.open = true;
      target.scrollIntoView();
      target.querySelector('summary').focus({ preventScroll: true });
    }
  };
  addEventListener('hashchange', reveal);
  reveal();

  const kept = (name, value) => {
    try {
      if (value !== undefined) localStorage.setItem(name, value);
      return localStorage.getItem(name);
    } catch {
      return null;
    }
  };

  const prepare = (section) => {
    const tools = section.querySelector('.tools');
    const rows = all('details.change', section);
    if (rows.length > 5) tools.hidden = false;
    const [filter, found, unfold] = ['.filter', '.found', '.unfold'].map((one) => tools.querySelector(one));
    let texts;
    const choose = () => {
      const words = filter.value.toLowerCase().split(/\s+/).filter(Boolean);
      texts ??= rows.map((row) => all('summary, .names, .label', row).map((one) => one.textContent).join(' ').toLowerCase());
      let count = 0;
      rows.forEach((row, at) => {
        const fits = words.every((word) => texts[at].includes(word));
        if (row.hidden === fits) row.hidden = !fits;
        count += fits;
      });
      found.textContent = words.length ? `${count} of ${rows.length}` : '';
    };
    filter.addEventListener('input', choose);
    unfold.addEventListener('click', () => {
      const open = unfold.textContent === 'Open all';
      for (const row of rows) if (!row.hidden) row.open = open;
      unfold.textContent = open ? 'Close all' : 'Open all';
    });
    for (const choice of all('.layout input', section)) {
      if (choice.value === kept('layout')) choice.checked = true;
      choice.addEventListener('change', () => kept('layout', choice.value));
    }
  };
  all('section.changes').forEach(prepare);

  // Whoever points at a box sees what it uses and who uses it.
  for (const graph of all('.graph svg')) {
    const aim = (event) => {
      const node = event.target.closest && event.target.closest('a, .node');
      const of = node && (node.matches('.node') ? node : node.querySelector('.node'));
      graph.classList.toggle('aims', Boolean(of));
      all('.aimed', graph).forEach((one) => one.classList.remove('aimed'));
      if (!of) return;
      const nodes = all('.node', graph);
      of.classList.add('aimed');
      for (const use of all('.use', graph)) {
        const ends = [use.dataset.from, use.dataset.to];
        if (!ends.includes(of.dataset.node)) continue;
        use.classList.add('aimed');
        ends.forEach((end) => nodes[end].classList.add('aimed'));
      }
    };
    for (const name of ['mouseover', 'mouseleave', 'focusin', 'focusout']) graph.addEventListener(name, aim);
  }

  // What others do is shown without loading the page again.
  const { watch, version } = document.body.dataset;
  if (!watch) return;
  const notice = document.querySelector('.notice');
  let known = version;
  const renew = async () => {
    const page = parse(await read(location.href));
    const [old, fresh] = [document, page].map((one) => one.querySelector('article.plan'));
    if (old && fresh && old.dataset.digest !== fresh.dataset.digest) {
      notice.textContent = 'This plan has changed since you opened the page. Load it again to see what it does now.';
      notice.hidden = false;
      return;
    }
    for (const live of all('[data-live]')) {
      const next = page.getElementById(live.id);
      if (next && !live.contains(document.activeElement)) live.replaceWith(document.adoptNode(next));
      else if (next && next.textContent !== live.textContent) known = '';
    }
  };
  const look = async () => {
    let wait = document.hidden ? 10000 : Number(document.body.dataset.every || 2000);
    try {
      const now = await read(watch);
      if (now !== known) {
        known = now;
        await renew();
      }
      if (notice.dataset.lost) notice.hidden = !delete notice.dataset.lost;
    } catch {
      notice.textContent = 'The server has stopped. `countersign web` starts it again.';
      notice.dataset.lost = 'yes';
      notice.hidden = false;
      wait = 5000;
    }
    setTimeout(look, wait);
  };
  setTimeout(look, 1000);
})();
