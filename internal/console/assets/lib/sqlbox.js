// The SQL box. The server runs the statement, and nothing of its result is proven.
//
// A query is kept in the fragment of the URL, so that it has a link but stays out of the logs of proxies.
import { ApiError, refusedFor } from './api.js';
import { element } from './element.js';
import { offer } from './manage.js';
import { isLost, newAttempt } from './outcome.js';
import { action, growing, ifAllowed, isLie } from './page.js';
import { $, code, fill, foreign, h, hides, number, pre, quiet, recordLink, word } from './show.js';

/** @typedef {import('./snapshot.js').Vault} Vault */
/** @typedef {import('./outcome.js').Attempt} Attempt */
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
 * The record of an attempt, if the log shows one.
 * @param {Vault} vault @param {Attempt} attempt
 * @returns {Promise<number | undefined>}
 */
async function recordOf(vault, { id, since }) {
  try {
    await vault.update();
    const end = Math.min(vault.size, since + mostSearched);
    /** @type {{ seq: number, id?: string }[]} */
    const records = end === since ? [] : (await ifAllowed(vault.records(since, end))) ?? (await Promise.all(Array.from({ length: end - since }, async (_, i) => (await vault.record(since + i)).record)));
    return records.find((record) => record.id === id)?.seq;
  } catch (error) {
    if (isLie(error)) throw error;
    return undefined;
  }
}

/** @param {number | undefined} seq */
const committedView = (seq) => h('p', { role: 'status' }, 'The statement was committed', seq !== undefined && [' in record ', recordLink(seq)], ', but the answer of the server was lost.');

const unknownView = () => problem('The answer of the server was lost, so the statement may have been committed. To find out, allow it to write and run it again as it is. That does not apply it twice.');

/** A fragment of a URL that opens the box with a query. @param {string} sql */
export const queryFragment = (sql) => `#${new URLSearchParams({ sql })}`;

export class SQLBox {
  #vault;
  #written;
  #text = element('sql-text', HTMLTextAreaElement);
  #write = element('sql-write', HTMLInputElement);
  #suggested = '';
  #turn = 0;
  /** @type {Map<string, Attempt>} The writes whose outcome is unknown. */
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
    const url = new URL(location.href);
    url.hash = writes ? '' : queryFragment(sql);
    if (url.href !== location.href) history.pushState({ typed: true }, '', url);
    if ((await this.#run(sql, writes)) && writes) await this.#written();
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
    /** @type {Attempt | undefined} */
    let attempt;
    try {
      if (writes) {
        await this.#vault.update();
        attempt = this.#unsettled.get(sql) ?? newAttempt(this.#vault);
      }
      const result = attempt ? parse(await this.#vault.saidSQL([sql], attempt.id))[0] : await readOnly(this.#vault, sql);
      if (writes) this.#settle(sql);
      show(await resultView(result, writes), writes && pre(sql));
      return true;
    } catch (cause) {
      if (isLie(cause) || (cause instanceof ApiError && cause.code === 'unauthenticated')) throw cause;
      const error = cause instanceof ApiError ? cause : new ApiError(undefined, 'The response of the server was cut off or malformed.');
      const isRepeated = refusedFor(error, 'repeated'); // a browser sends a request again if its connection breaks
      if (!attempt || !(isRepeated || isLost(error))) {
        show(errorView(error, writes), writes && !attempt && h('p', {}, this.#unsettled.has(sql) ? 'The statement was not sent again.' : 'The statement was not sent.'));
        return false;
      }
      this.#unsettled.set(sql, attempt);
      const seq = await recordOf(this.#vault, attempt);
      const isCommitted = isRepeated || seq !== undefined;
      if (isCommitted) this.#settle(sql);
      show(isCommitted ? [committedView(seq), pre(sql)] : unknownView());
      return isCommitted;
    }
  }
}
