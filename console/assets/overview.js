import { listVaults } from './lib/api.js';
import { alarm, button, every, ifAllowed, isLie, start } from './lib/page.js';
import { $, facts, fill, foreign, h, link, number, quiet, short, size, time, word } from './lib/show.js';
import { memory, origins } from './lib/trusted.js';
import { openVault } from './lib/vault.js';

const atOnce = 8; // vaults

function health(status, well) {
  const problems = [status.notWritable, ...(status.findings ?? [])].filter(Boolean);
  return [status.damage && [link('storage', { vault: status.name }, 'Damaged'), ': '], problems.length > 0 ? problems.map(foreign) : well, ' ', word()];
}

const cosigners = ({ origin, signatures }) => signatures.slice(1).map((s) => h('div', {}, s.name === origin ? 'the log itself' : foreign(s.name), quiet(` ${s.algorithm}, ${s.checked ? 'verified' : 'not checked'}`)));

/** Adds the card of a vault, and keeps it up to date. One that fails leaves the others alone. */
async function card(listed) {
  const body = h('div', {});
  const to = (page, text) => link(page, { vault: listed.name }, text);
  $('vaults').append(h('section', { class: 'card' }, h('h2', {}, to('log', foreign(listed.name))), body, h('p', {}, to('log', 'Log'), ' · ', to('keys', 'Keys'), ' · ', to('tables', 'Tables'), ' · ', to('checkpoints', 'Checkpoints'), ' · ', to('charts', 'Charts'))));
  let vault;
  let last;
  const look = async () => {
    try {
      await vault?.update();
      vault ??= await openVault(listed.name, listed);
      const now = { size: vault.size, at: performance.now() };
      const [published, status] = await Promise.all([now.size === last?.published.size ? last.published : vault.published(), ifAllowed(vault.saidStatus())]);
      if (!body.contains(document.activeElement)) {
        fill(body, vault.showVerdict(h('p', {})), facts({
          'Write rate': last ? `${number((1000 * (now.size - last.size)) / (now.at - last.at))} records/s` : 'measuring…',
          'Latest checkpoint': [`${number(published.size)} records, root hash `, short(published.root)],
          Cosignatures: published.signatures.length > 1 ? cosigners(published) : 'none',
          'Newest record': status && [time(status.time), ' ', word()],
          Size: status && [`${number(status.keys)} keys (including internal keys), ${size(Number(status.logBytes) + Number(status.blockBytes))} `, word()],
          Health: status ? health(status, 'writable, no known damage') : health(listed, 'writable; your access token does not allow viewing damage reports'),
        }));
      }
      last = { ...now, published };
    } catch (error) {
      fill(body, h('p', { class: 'problem' }, foreign(error.message)));
      if (isLie(error)) alarm(Object.assign(error, { message: `${listed.name}: ${error.message}` }));
      return !isLie(error);
    }
    return true;
  };
  let honest = await look();
  every(2000, async () => (honest &&= await look()));
}

start(async () => {
  const caught = origins.keys().find((name) => memory.known(origins.get(name))?.alarm); // whether the server lists it or not
  if (caught) await openVault(caught).catch((error) => alarm(Object.assign(error, { message: `${caught}: ${error.message}` })));
  const vaults = await listVaults();
  const gone = origins.keys().filter((name) => !vaults.some((v) => v.name === name));
  if (gone.length > 0) fill($('problem'), 'This browser has seen these vaults before, but the server does not list them for your access token: ', foreign(gone.join(', ')));
  if (vaults.length === 0) fill($('vaults'), 'Your access token does not give access to any vault.');
  const more = async () => {
    const cards = vaults.splice(0, atOnce).map(card);
    fill($('more'), vaults.length > 0 && [button('More', more), vaults.map((v) => [link('log', { vault: v.name }, foreign(v.name)), ' '])]);
    await Promise.all(cards);
  };
  await more();
});
