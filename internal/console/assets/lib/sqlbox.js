// The SQL box. The server runs the statement, and nothing of its result is proven.
//
// A query is kept in the fragment of the URL, so that it has a link but stays out of the logs of proxies.
import { ApiError, refusedFor } from './api.js';
import { element } from './element.js';
import { offer, rightsIn } from './manage.js';
import { isLost } from './outcome.js';
import { action, growing, ifAllowed, isLie } from './page.js';
import { $, code, fill, foreign, h, hides, number, pre, quiet, recordLink, word } from './show.js';

/** @typedef {import('./snapshot.js').Vault} Vault */
/** @typedef {{ columns: { name: string, type: string }[], rows: unknown[][], tag: string, erased?: string[] }} Result */

/** Newer browsers can keep the digits of a number that a double cannot hold. */
const { rawJSON } = /** @type {{ rawJSON?: (text: string) => unknown }} */ (JSON);

/** @param {string} text @returns {Result[]} */
const parse = (text) => JSON.parse(text, (_, value, /** @type {{ source?: string }} */ { source } = {}) => (typeof value === 'number' && rawJSON && source ? rawJSON(source) : value));

/**
 * Runs statements and commits nothing. The first query fixes the access mode. The final ROLLBACK covers a text that
 * starts a transaction of its own, and makes the server refuse any COMMIT before it.
 * @param {Vault} vault @param {string} sql
 */
export const readOnly = async (vault, sql) => parse(await vault.saidSQL(['SET TRANSACTION READ ONLY; SELECT 1', sql, 'ROLLBACK']))[1];

/** @param {unknown} value @param {string} type */
const cell = (value, type) => (value === null ? quiet('NULL') : foreign(typeof value === 'string' && !/^jsonb?$/.test(type) ? value : JSON.stringify(value)));

/** @param {Result} result @param {boolean} wrote */
async function resultView({ columns, rows, tag, erased = [] }, wrote) {
  const body = h('div', {});
  const heads = columns.map(({ name, type }) => [foreign(name), h('small', {}, foreign(type))]);
  if (columns.length > 0) await growing(body, 'Result of the statement', heads, (function* cells() { for (const row of rows) yield row.map((value, i) => cell(value, columns[i]?.type)); })(), 100);
  return [
    h('p', { class: 'doubt', role: 'status' }, h('strong', {}, 'Not verified by this browser.'), ' The server reports ',
      columns.length > 0 ? `${number(rows.length)} ${rows.length === 1 ? 'row' : 'rows'}` : foreign(tag), '. ',
      wrote ? 'The Activity page shows what was written.' : ['Nothing was committed. To verify a query, use ', code('graven sql --server'), '.'],
      !rawJSON && ' This browser rounds numbers of more than 15 digits; cast them to text.'),
    erased.map((notice) => h('p', {}, foreign(notice), ' ', word())), body,
  ];
}

/** @param {unknown[]} content */
const problem = (...content) => h('div', { class: 'problem', role: 'alert' }, content);

/** @param {ApiError} error @param {boolean} wrote */
function errorView(error, wrote) {
  const needsWrite = !wrote && (error.sqlstate === '25006' || refusedFor(error, 'after-commit'));
  return problem(foreign(error.message.replace('The server returned an error: ', 'The statement failed: ')), needsWrite && h('div', {}, 'Statements are read-only unless you select "Allow this statement to write".'));
}

const mostSearched = 200; // records, for the write of a lost answer

/**
 * The viewer's transactions from a record on, or null if the log cannot tell. SQL takes no idempotency id, so only they show a lost write.
 * @param {Vault} vault @param {number} since
 * @returns {Promise<number[] | null>}
 */
async function ownWrites(vault, since) {
  try {
    const [{ actor }] = await Promise.all([rightsIn(vault), vault.update()]);
    const end = Math.min(vault.size, since + mostSearched);
    /** @type {{ seq: number, kind: string, actor?: string }[]} */
    const records = end === since ? [] : (await ifAllowed(vault.records(since, end))) ?? (await Promise.all(Array.from({ length: end - since }, async (_, i) => (await vault.record(since + i)).record)));
    const own = records.filter((record) => record.kind === 'tx' && record.actor === actor).map(({ seq }) => seq);
    return own.length > 0 || end === vault.size ? own : null;
  } catch (error) {
    if (isLie(error)) throw error;
    return null;
  }
}

/** @param {number[] | null} own */
const lostView = (own) => problem('The answer of the server was lost. ', own?.length
  ? ['The statement was probably committed, because you have written since you sent it. See ', own.slice(0, 5).map((seq, i) => [i > 0 && ', ', 'record ', recordLink(seq)]), '.']
  : ['The statement may have been committed. ', own && 'The log has no write of yours so far, but it may still be running. ', 'Press Run to look in the log again.']);

/** A fragment of a URL that opens the box with a query. @param {string} sql */
export const queryFragment = (sql) => `#${new URLSearchParams({ sql })}`;

export class SQLBox {
  #vault;
  #written;
  #text = element('sql-text', HTMLTextAreaElement);
  #write = element('sql-write', HTMLInputElement);
  #suggested = '';
  #turn = 0;
  /** @type {Map<string, number>} The writes whose outcome is unknown, each with the size of the log before it. */
  #unsettled = new Map();

  /** @param {Vault} vault @param {() => Promise<unknown>} written Called after a statement that was allowed to write. */
  constructor(vault, written) {
    this.#vault = vault;
    this.#written = written;
    const form = element('sql-form', HTMLFormElement);
    offer('sql-form', true, '', (shown) => this.#submit(shown['sql-text'], Boolean(shown['sql-write'])), (shown) => Boolean(shown['sql-write']));
    this.#text.onkeydown = (event) => {
      if (event.key === 'Enter' && (event.ctrlKey || event.metaKey)) form.requestSubmit();
    };
    addEventListener('hashchange', action(() => this.followURL()));
  }

  /** Offers a statement, unless the user has typed another. @param {string} sql */
  suggest(sql) {
    if (this.#text.value === this.#suggested) this.#text.value = sql;
    this.#suggested = sql;
  }

  /** Shows the query of the URL. Anyone can send a link, so it never writes, and only a single statement runs by itself. */
  async followURL() {
    if (location.hash === '#main') return; // the link that skips the menu
    const sql = new URLSearchParams(location.hash.slice(1)).get('sql');
    this.#turn++;
    this.#text.value = sql ?? this.#suggested;
    this.#write.checked = false;
    fill($('sql-result'));
    if (!sql) return;
    element('sql', HTMLDetailsElement).open = true;
    if (history.state?.typed || !/;\s*\S/.test(sql)) await this.#run(sql, false);
    else fill($('sql-result'), h('p', { class: 'problem' }, 'This link may contain several statements. Read them, and press Run if you want them to run.'), pre(sql));
  }

  /** @param {string} sql @param {boolean} writes */
  async #submit(sql, writes) {
    this.#write.checked = false;
    const since = this.#unsettled.get(sql);
    if (since !== undefined && !(await this.#mayRepeat(sql, since, writes))) return;
    const url = new URL(location.href);
    url.hash = writes ? '' : queryFragment(sql);
    if (url.href !== location.href) history.pushState({ typed: true }, '', url);
    if ((await this.#run(sql, writes)) && writes) await this.#written();
  }

  /**
   * Looks for a write whose answer was lost. Unless it is found, the viewer may allow it once more.
   * @param {string} sql @param {number} since @param {boolean} allowed
   */
  async #mayRepeat(sql, since, allowed) {
    const own = await ownWrites(this.#vault, since);
    if (allowed && !own?.length) return true;
    this.#turn++;
    fill($('sql-result'), lostView(own), own?.length ? pre(sql) : h('p', {}, 'If the Activity page shows that it was not committed, allow it to write again.'));
    if (own?.length) this.#settle(sql);
    return false;
  }

  /** Takes a committed statement out of the box, so that another Run cannot repeat it. @param {string} sql */
  #settle(sql) {
    this.#unsettled.delete(sql);
    if (this.#text.value === sql) this.#text.value = '';
  }

  /** Reports whether the statement succeeded. @param {string} sql @param {boolean} writes */
  async #run(sql, writes) {
    const turn = ++this.#turn;
    /** @param {unknown[]} view */
    const show = (...view) => (writes || turn === this.#turn) && fill($('sql-result'), hides(sql.replace(/[\n\t ]/g, '')) && ['The statement has invisible characters:', pre(sql)], view);
    show(h('p', { class: 'quiet' }, 'Running…'));
    let since;
    try {
      if (writes) {
        await this.#vault.update();
        since = this.#vault.size;
      }
      const result = writes ? parse(await this.#vault.saidSQL([sql]))[0] : await readOnly(this.#vault, sql);
      if (writes) this.#settle(sql);
      show(await resultView(result, writes), writes && pre(sql));
      return true;
    } catch (cause) {
      if (isLie(cause) || (cause instanceof ApiError && cause.code === 'unauthenticated')) throw cause;
      const error = cause instanceof ApiError ? cause : new ApiError(undefined, 'The response of the server was cut off or malformed.');
      if (since === undefined || !isLost(error)) show(errorView(error, writes), writes && since === undefined && h('p', {}, 'The statement was not sent.'));
      else {
        this.#unsettled.set(sql, since);
        await this.#mayRepeat(sql, since, false);
      }
      return false;
    }
  }
}
