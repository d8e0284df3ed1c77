// The SQL box. The server runs the statement, and nothing of its result is proven.
//
// A query is kept in the fragment of the URL, so that it has a link but stays out of the logs of proxies.
import { ApiError, refusedFor } from './api.js';
import { element } from './element.js';
import { action, growing } from './page.js';
import { $, code, fill, foreign, h, hides, number, pre, quiet, word } from './show.js';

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

/** @param {ApiError} error @param {boolean} wrote */
function errorView(error, wrote) {
  const { code: kind, message } = error;
  const needsWrite = error.sqlstate === '25006' || refusedFor(error, 'after-commit');
  let advice = '';
  if (wrote && (!kind || kind === 'unavailable' || kind === 'deadline_exceeded')) advice = 'The statement may have been committed. Check the Activity page before you run it again.';
  else if (!wrote && needsWrite) advice = 'Statements are read-only unless you select "Allow this statement to write".';
  return h('div', { class: 'problem', role: 'alert' }, foreign(message.replace('The server returned an error: ', 'The statement failed: ')), advice && h('div', {}, advice));
}

/** A fragment of a URL that opens the box with a query. @param {string} sql */
export const queryFragment = (sql) => `#${new URLSearchParams({ sql })}`;

export class SQLBox {
  #vault;
  #written;
  #text = element('sql-text', HTMLTextAreaElement);
  #write = element('sql-write', HTMLInputElement);
  #suggested = '';
  #turn = 0;

  /** @param {Vault} vault @param {() => Promise<unknown>} written Called after a statement that was allowed to write. */
  constructor(vault, written) {
    this.#vault = vault;
    this.#written = written;
    const form = element('sql-form', HTMLFormElement);
    form.onsubmit = action(() => this.#submit());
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

  async #submit() {
    const [sql, writes] = [this.#text.value, this.#write.checked];
    this.#write.checked = false; // a second click must not write again
    const url = new URL(location.href);
    url.hash = writes ? '' : queryFragment(sql);
    if (url.href !== location.href) history.pushState({ typed: true }, '', url);
    if ((await this.#run(sql, writes)) && writes) await this.#written();
  }

  /** Reports whether the statement succeeded. @param {string} sql @param {boolean} writes */
  async #run(sql, writes) {
    const turn = ++this.#turn;
    /** @param {unknown} view */
    const show = (view) => turn === this.#turn && fill($('sql-result'), hides(sql.replace(/[\n\t ]/g, '')) && ['The statement has invisible characters:', pre(sql)], view);
    show(h('p', { class: 'quiet' }, 'Running…'));
    try {
      const result = writes ? parse(await this.#vault.saidSQL([sql]))[0] : await readOnly(this.#vault, sql);
      show(await resultView(result, writes));
      return true;
    } catch (error) {
      if (error instanceof ApiError && error.code === 'unauthenticated') throw error;
      show(errorView(error instanceof ApiError ? error : new ApiError(undefined, 'The response of the server was cut off or malformed.'), writes));
      return false;
    }
  }
}
