import { answers } from './lib/answers.js';
import { listVaults } from './lib/api.js';
import { Unverified, alarm, button, every, ifAllowed, isLie, start } from './lib/page.js';
import { $, fill, foreign, h, link, number, short, size, time, word } from './lib/show.js';
import { summaryOf } from './lib/summary.js';
import { memory, origins } from './lib/trusted.js';
import { openVault } from './lib/vault.js';

const atOnce = 8; // vaults
const entrances = { keys: 'Documents', tables: 'Tables', log: 'Activity', holds: 'Compliance' };
const statusEvery = 10_000; // milliseconds; the log itself is looked at more often

const figures = (published, status, rate) => h('p', { class: 'figures quiet' },
  `Checkpoint of ${number(published.size)} records, root hash `, short(published.root), ' · ', rate === undefined ? 'measuring the write rate…' : `${number(rate)} records/s`,
  status && [h('br', {}), 'Newest record: ', time(status.time), `. Size: ${size(Number(status.logBytes ?? 0) + Number(status.blockBytes ?? 0))}. `, word()]);

/** A part with the focus stays, except for its table: the focus is on the frame around that. */
function replace(old, part) {
  if (old.contains(document.activeElement)) old.querySelector('table')?.replaceWith(part.querySelector('table') ?? '');
  else old.replaceWith(part);
}

/** Replaces the parts that have changed, so that the others keep their focus, selection and open details. */
function refresh(body, parts) {
  if (body.children.length !== parts.length) fill(body, parts);
  else [...body.children].forEach((old, i) => old.textContent === parts[i].textContent || replace(old, parts[i]));
}

/** Adds the card of a vault, and keeps it up to date. One that fails leaves the others alone. */
async function card(listed, recordsReads) {
  const body = h('div', { class: 'questions' });
  const summary = h('div', {});
  const to = (page, text) => link(page, { vault: listed.name }, text);
  $('vaults').append(h('section', { class: 'card' },
    h('div', { class: 'between' }, h('h2', {}, to('keys', foreign(listed.name))), h('span', {}, Object.entries(entrances).map(([page, text], i) => [i > 0 && ' · ', to(page, text)]))),
    summary, body));
  let vault;
  let last;
  const look = async () => {
    try {
      await vault?.update();
      vault ??= await openVault(listed.name, listed);
      const now = { size: vault.size, at: performance.now() };
      const due = !last || now.at - last.asked >= statusEvery; // cosignatures also arrive while the log does not grow
      const [published, status] = await Promise.all([due || now.size !== last.published.size ? vault.published() : last.published, due ? ifAllowed(vault.saidStatus()) : last.status]);
      const rate = last && (1000 * (now.size - last.size)) / (now.at - last.at);
      refresh(body, [...answers(listed, vault.showVerdict(h('p', {})), published, status), figures(published, status, rate)]);
      const summarise = async () => fill(summary, await summaryOf(vault, Boolean(status)));
      const mayBeRecorded = recordsReads || !status; // only an auditor sees whether there is a read ledger
      if (!last && mayBeRecorded) fill(summary, h('p', {}, button('Show the summary', summarise), recordsReads && 'This vault records what you read.'));
      else if (!last) await summarise();
      last = { ...now, published, status, asked: due ? now.at : last.asked };
    } catch (error) {
      fill(body, h('p', { class: 'problem' }, error instanceof Unverified && h('strong', {}, 'Not verified. '), foreign(error.message)));
      if (isLie(error)) fill(summary);
      if (isLie(error)) alarm(Object.assign(error, { message: `${listed.name}: ${error.message}` }));
      return !isLie(error);
    }
    return true;
  };
  let honest = await look();
  every(2000, async () => (honest &&= await look()));
}

/** Points the side bar and the search box at a vault. */
function choose(name) {
  for (const a of $('menu').children) Object.assign(a, { search: new URLSearchParams({ vault: name }), hidden: false });
  $('quick').elements.vault.value = name;
  $('quick').hidden = false;
  fill($('vault-name'), '/ ', foreign(name));
}

start(async () => {
  const caught = origins.keys().find((name) => memory.known(origins.get(name))?.alarm); // whether the server lists it or not
  if (caught) await openVault(caught).catch((error) => alarm(Object.assign(error, { message: `${caught}: ${error.message}` })));
  const { vaults, gap } = await listVaults();
  const usual = vaults.find((v) => v.name === 'main') ?? vaults[0];
  if (usual && !document.body.dataset.vault) choose(usual.name);
  const gone = origins.keys().filter((name) => !vaults.some((v) => v.name === name));
  if (gap) fill($('problem'), gap);
  else if (gone.length > 0) fill($('problem'), 'This browser has seen these vaults before, but the server does not list them for your access token: ', foreign(gone.join(', ')));
  if (vaults.length === 0 && !gap) fill($('vaults'), 'Your access token does not give access to any vault.');
  const names = new Set(vaults.map((v) => v.name));
  const more = async () => {
    const cards = vaults.splice(0, atOnce).map((v) => card(v, names.has(`${v.name}.reads`)));
    fill($('more'), vaults.length > 0 && [button('More', more), vaults.map((v) => [link('keys', { vault: v.name }, foreign(v.name)), ' '])]);
    await Promise.all(cards);
  };
  await more();
});
