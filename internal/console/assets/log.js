import { Activity, sentence, unlessRefused } from './lib/activity.js';
import { isNamed } from './lib/names.js';
import { every, query, queryNumber, start } from './lib/page.js';
import { switchOf } from './lib/parameters.js';
import { $, code, fill, h, link, number, parseKey, recordLink, recordTime, row, table, time } from './lib/show.js';
import { inSQL, significant } from './lib/sql.js';
import { openVault } from './lib/vault.js';

const shownRows = 50;
const searched = 10_000; // records that a filter looks through for one page
const stride = 250; // of them at a time: more would hold up a frame
const filtered = Boolean(query.kind || query.actor || query.prefix);
const matched = query.prefix ? 'All matching writes and deletes in records' : 'All matches in records';

/** The primary key of the first row that a transaction changed. */
async function firstRow(activity, record) {
  const rows = significant((await activity.ops(record)) ?? []).filter(([, op]) => inSQL(op));
  const change = rows.length > 0 && (await unlessRefused(activity.changes.describe(record.seq, rows[0][1])));
  return change?.columns && h('div', { class: 'quiet' }, code(change.text), rows.length > 1 && ` and ${number(rows.length - 1)} more`);
}

async function cellsOf(activity, record) {
  const description = await activity.describe(record);
  const what = h('div', { class: description.routine ? 'sentence quiet' : 'sentence' }, sentence(description));
  return [recordLink(record.seq), [what, await activity.claim(record), !description.load && (await firstRow(activity, record))], time(record.time), await activity.reason(record)];
}

async function entry(activity, record) {
  const line = row(await cellsOf(activity, record));
  activity.readOnSight(record, line, async (thorough) => {
    const cells = await cellsOf(thorough, record);
    for (const i of [1, 3]) fill(line.cells[i], cells[i]); // the link to the record keeps the focus
    if (!cells[3]) line.cells[3].removeAttribute('data-label');
  });
  return { seq: record.seq, row: line };
}

start(async () => {
  const bookkeeping = switchOf('commits') || Boolean(query.kind);
  $('more').open = Boolean(query.kind || query.to);
  $('scope').hidden = !query.prefix;
  const vault = await openVault();
  const activity = new Activity(vault);
  const prefix = parseKey(query.prefix ?? '');
  const begins = (op) => op.op !== 'if' && op.key && !op.space && prefix.every((byte, i) => op.key[i] === byte);
  // The filter runs here, on all records of a stretch, so that the server can leave none out.
  const matches = async (record) => {
    if ((query.kind && query.kind !== record.kind) || (query.actor && !isNamed(record.actor ?? '', query.actor))) return false;
    if (prefix.length > 0) return ((await activity.ops(record)) ?? (await vault.ops(record))).some(begins);
    return bookkeeping || !(await activity.describe(record)).routine;
  };

  let shown = []; // the newest first: all that match from low to before high
  let [low, high] = [0, 0];
  const reach = async (end) => {
    const found = [];
    let from = end;
    while (from > Math.max(high, end - searched) && found.length < shownRows) {
      const records = await vault.records(Math.max(high, from - (filtered ? stride : bookkeeping ? shownRows : 2 * shownRows)), from);
      for (let r; found.length < shownRows && (r = records.pop()); from = r.seq) {
        if (await matches(r)) found.push(r);
      }
    }
    const entries = await Promise.all(found.map((record) => entry(activity, record)));
    if (from > high) [shown, low] = [[], from];
    [shown, high] = [[...entries, ...shown].slice(0, shownRows), end];
    if (shown.length === shownRows) low = shown.at(-1).seq;
    const page = (text, to) => link('log', { kind: query.kind, actor: query.actor, prefix: query.prefix, commits: query.commits, to }, text);
    fill($('records'), table('Activity', ['Record', 'What happened', 'When', 'Reason'], shown.map((s) => s.row)));
    fill($('range'), `${filtered ? matched : 'Records'} ${number(low)} to ${number(high - 1)}${bookkeeping ? '' : ', without bookkeeping'}`);
    fill($('pager'), (query.to || query.time) && [page('Live'), !filtered && high < vault.size && page('Newer', high - 1 + shownRows)], low > 0 && page('Older', low - 1));
  };

  const to = Math.min(queryNumber('to') ?? Infinity, query.time ? await vault.seqAt(recordTime(query.time)) : Infinity);
  await reach(Math.min(to + 1, vault.size));
  if (to < Infinity) return;
  const pause = (on) => ($('pause').ariaPressed = String(on));
  const paused = () => $('pause').ariaPressed === 'true';
  Object.assign($('pause'), { hidden: false, onclick: () => pause(!paused()) });
  for (const id of ['records', 'pager']) $(id).addEventListener('focusin', () => pause(true)); // nothing moves away under the viewer
  pause(vault.name.endsWith('.reads')); // each look at a read ledger adds a record to it, which would want the next look
  every(250, async () => {
    if (!paused()) await vault.update();
    if (!paused() && vault.size > high) await reach(vault.size);
  });
});
