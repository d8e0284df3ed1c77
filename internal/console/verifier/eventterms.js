// A search that reads more fields than that of an earlier package, and fails where a line does not tell (§54.4). term.go and
// searchfields.go in graven/record/events do the same. Lines, names and values are raw.
import { rawOf, show, textOf } from "./bytes.js";
import { EventLine, endOfValue, unescaped } from "./eventlines.js";
import { Search } from "./events.js";

/** @import { Field, Query, Term } from "./events.js" */
/** @typedef {{ start: number, end: number, name: string, value: string }} Pair NAME=VALUE in a line of text */

/** The outcomes of a term. "And" is their minimum, and "or" their maximum. */
const [FAILS, UNDECIDED, HOLDS] = [0, 1, 2];
const MALFORMED = /^[ \t\r\n"']|^[^=]*[ \t\r\n"'<>~:]!?=|^[^=]*=(?:[ \t\r\n=]|".*"$|'.*'$|“.*”$)|[ \t\r\n]$/s;
const LIKE_EXPRESSION = /^\$?\.|\*|^[^=]*(?:\[|=(?:[~<>]|.*(?:\w[,|]\w| OR | \|\|? )|[^=]*[ ,;&][\w.]+ ?!?=))/s;
export const BEYOND_ASCII = /[\x80-\xff]/;

/** A search cannot tell whether it has left out a match. This accuses nobody. */
export class UndecidedError extends Error {}

/**
 * @param {string} raw
 * @param {string} text
 */
const hasText = (raw, text) => raw.includes(text) || unescaped(raw).includes(text);

/**
 * @param {string} line
 * @returns {Generator<Pair>}
 */
function* pairsOf(line) {
  const [begins, bare] = [/(?<![^ \t])[\w.@/\x80-\xff-]+=/g, /[!#-\xff]*/y];
  for (let found; (found = begins.exec(line)); ) {
    const at = (bare.lastIndex = begins.lastIndex);
    const end = line[at] === '"' ? endOfValue(line, at, 0) : at + (bare.exec(line)?.[0].length ?? 0);
    if (end < 0 || !" \t\r".includes(line[end] ?? " ")) continue;
    begins.lastIndex = end;
    yield { start: found.index, end, name: found[0].slice(0, -1), value: line.slice(at, end) };
  }
}

/**
 * Returns a line in which NaN and the infinities are strings, or "".
 * @param {string} line
 */
function quoteNonFinite(line) {
  if (!/^[ \t\r]*\{/.test(line)) return "";
  const token = /"|NaN|-?Infinity/g;
  let [quoted, from] = ["", 0];
  for (let found; (found = token.exec(line)); ) {
    if (found[0] !== '"') [quoted, from] = [`${quoted}${line.slice(from, found.index)}"${found[0]}"`, token.lastIndex];
    else if ((token.lastIndex = endOfValue(line, found.index, 0)) < 0) return "";
  }
  return quoted + line.slice(from);
}

/**
 * Returns the JSON object with the fields of an event, and whether the line has nothing else.
 * @param {EventLine} event
 */
function objectOf({ line, isJSON }) {
  const quoted = isJSON ? line : quoteNonFinite(line);
  if (isJSON || new EventLine(quoted).isJSON) return { object: quoted.slice(quoted.indexOf("{")), complete: true };
  const members = Array.from(pairsOf(line), ({ name, value }) => `"${name}":${value[0] === '"' ? value : `"${value.replaceAll("\\", "\\\\")}"`}`);
  return { object: `{${members.join()}}`, complete: false };
}

/**
 * Adds the values of a field to a list, from every member of a name.
 * @param {string[]} values
 * @param {string} value valid JSON
 * @param {string} rest of the field; it is empty or begins with a dot
 */
function collect(values, value, rest) {
  if (value[0] === "[") endOfValue(value, 0, 0, ([, element]) => collect(values, element, rest));
  else if (rest === "") values.push(value[0] === '"' ? unescaped(value.slice(1, -1)) : value);
  else if (value[0] === "{") endOfValue(value, 0, 0, ([name, inner]) => `${rest}.`.startsWith(`.${name}.`) && collect(values, inner, rest.slice(1 + name.length)));
  return values;
}

/**
 * Returns the values of a field, or else those of its alias.
 * @param {EventLine} event
 * @param {{ name: string, alias: string }} field
 */
export function valuesOf(event, { name, alias }) {
  const { object } = objectOf(event);
  const values = collect([], object, `.${name}`);
  return values.length > 0 || !alias ? values : collect([], object, `.${alias}`);
}

/**
 * Reports whether a line of text has a value outside its plain pairs, and no pair says what the field is instead.
 * @param {string} line
 * @param {string} field
 * @param {string} wanted
 */
function mayHide(line, field, wanted) {
  let [unread, outside, settled] = [0, false, false];
  for (const { start, end, name, value } of pairsOf(line)) {
    if (value[0] !== '"' && /[^\w.@/:+\x80-\xff-]|[.:]$/.test(value)) continue;
    if (hasText(line.slice(start, end), wanted)) [unread, outside] = [end, outside || hasText(line.slice(unread, start), wanted)];
    settled ||= name === field && !line.startsWith(wanted, end - value.length);
  }
  return (outside || hasText(line.slice(unread), wanted)) && (!settled || line.split(field, 3).length > 2);
}

/**
 * @param {EventLine} event
 * @param {Term} term
 */
function lookIn(event, { field, value }) {
  if (!hasText(event.line, value)) return FAILS;
  if (!field || valuesOf(event, field).includes(value)) return HOLDS;
  return value !== "" && !objectOf(event).complete && mayHide(event.line, field.name, value) ? UNDECIDED : FAILS;
}

/**
 * Replaces each run of bytes outside ASCII by one, which tells whether the run begins with a character of UTF-8.
 * @param {string} raw
 */
const outline = (raw) => raw.replace(/[\x80-\xff]+/g, (run) => ([2, 3, 4].some((n) => textOf(run.slice(0, n)) !== null) ? "\x81" : "\x80"));

/**
 * Reports whether a line that is not UTF-8 may have a term's value in an encoding other than Latin-1.
 * @param {EventLine} event
 * @param {Term} term
 */
function mayHaveEncoded(event, { field, value }) {
  if (!/[\xc4-\xff]/.test(value) && !/[\x80-\x9f]/.test(event.line)) return false;
  const wanted = value.replace(/[\x80-\xff]+/g, "\x80");
  return field && event.isJSON ? valuesOf(event, field).map(outline).includes(wanted) : outline(event.line).includes(wanted);
}

/**
 * @param {EventLine} event
 * @param {Term} term
 */
function judge(event, term) {
  let outcome = lookIn(event, term);
  if (outcome !== HOLDS && BEYOND_ASCII.test((term.field?.name ?? "") + term.value) && textOf(event.line) === null) {
    outcome = Math.max(outcome, lookIn(new EventLine(rawOf(event.line)), term)); // a raw line is its own reading as Latin-1
    if (outcome === FAILS && mayHaveEncoded(event, term)) outcome = UNDECIDED;
  }
  return term.negated ? HOLDS - outcome : outcome;
}

/** @param {Term} term */
const spelt = ({ field, value, negated }) => (field ? `${field.name}${negated ? "!" : ""}=${value}` : value);

/**
 * @param {EventLine} event
 * @param {Field} field
 */
export function watch(event, field) {
  field.met ||= valuesOf(event, field).length > 0;
}

/** Repeats the search of a package of version 5. It takes each condition as it is written. */
export class VerbatimSearch extends Search {
  earlier = false;

  /** @param {EventLine} event */
  watch(event) {
    for (const field of this.fields) watch(event, field);
  }

  /** @param {EventLine} event */
  selects(event) {
    let doubt;
    for (const group of this.groups) {
      const outcomes = group.map((term) => judge(event, term));
      if (outcomes.includes(HOLDS)) continue;
      if (!outcomes.includes(UNDECIDED)) return false;
      doubt ??= group[outcomes.indexOf(UNDECIDED)];
    }
    if (doubt) throw new UndecidedError(`a line may match ${show(spelt(doubt))}, but is not UTF-8, or has the value outside the fields of JSON and logfmt; search for a part of the value in ASCII as a text`);
    return true;
  }
}

/** A new search, which also refuses the conditions that its user has probably meant otherwise. */
export class FullSearch extends VerbatimSearch {
  /** The conditions that look like expressions, and have held for no match yet. */
  #unmet = this.groups.flat().filter((term) => term.field && !term.negated && LIKE_EXPRESSION.test(spelt(term)));

  /** @param {Query} query */
  constructor(query) {
    super(query);
    const wrong = [...(query.where ?? []), ...(query.any ?? []).flat()].find((condition) => MALFORMED.test(condition));
    if (wrong) throw new TypeError(`the condition ${show(wrong)} has blanks or quotation marks around its field or its value, or another operator; if the value itself has those, search for it as a text`);
  }

  /** @param {EventLine} event */
  selects(event) {
    if (!super.selects(event)) return false;
    this.#unmet = this.#unmet.filter((term) => judge(event, term) !== HOLDS);
    return true;
  }

  /** Fails if a condition looks like an expression, such as user=a*, and has held for no match. Call it after the last batch. */
  checkMet() {
    if (this.#unmet.length === 0 || this.tally.events === 0) return;
    throw new UndecidedError(`no match has exactly ${show(spelt(this.#unmet[0]))}, and a condition has no wildcards, lists or operators; give each condition or alternative by itself, or search for a text`);
  }
}
