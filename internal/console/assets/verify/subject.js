// The subject that the viewer expects, in the forms that graven verify --subject takes.
import { orNull } from '../../verifier/bytes.js';
import { subjects } from '../../verifier/index.js';
import { plainly } from '../lib/keyfile.js';
import { fromBase64, parseKey } from '../lib/show.js';
import { text } from './form.js';

/** @type {Record<string, string[]>} */
const MEMBERS = {
  op: ['seq', 'op'], history: ['space', 'key', 'at', 'time'], past: ['space', 'key', 'at', 'time'],
  count: ['space', 'prefix', 'from', 'to', 'at', 'time'], list: ['space', 'prefix', 'from', 'to', 'limit', 'reverse', 'compact', 'at', 'time'],
};

/** @param {string} when a date stands for its end */
const instant = (when) => (/^\d{4}-\d\d-\d\d$/.test(when) ? `${when}T23:59:59.999999999Z` : when);

/** @type {(word: string, json: string) => Record<string, any>} */
function members(word, json) {
  const object = orNull(() => JSON.parse(json));
  if (!object) throw new Error(`expected a JSON object after "${word}:"`);
  return Object.fromEntries(Object.entries(object).map(([name, value]) => {
    const plain = name.replace(/^(key|prefix|from|to)64$/, '$1');
    if (!MEMBERS[word].includes(plain)) throw new Error(`"${word}:" has no member "${name}"`);
    return [plain, plain !== name ? fromBase64(value) : name === 'time' ? instant(value) : value];
  }));
}

/** @param {string} typed */
function canonical(typed) {
  const [, word, rest = ''] = /^(\w+):(.*)$/s.exec(typed) ?? [];
  if (word === 'space') return typed;
  if (['record', 'signed', 'size', 'handover', 'transition'].includes(word)) {
    if (!/^\d+$/.test(rest)) throw new Error(`expected a number after "${word}:"`);
    return `${word}:${BigInt(rest)}`;
  }
  if (!Object.hasOwn(MEMBERS, word)) return subjects.key(parseKey(typed));
  const json = word === 'op' || rest.trim().startsWith('{') ? members(word, rest) : null;
  if (word === 'op' && ![json?.seq, json?.op].every(Number.isInteger)) throw new Error('expected op:{"seq":SEQ,"op":N}');
  if (word === 'op') return `op:{"seq":${json?.seq},"op":${json?.op}}`;
  if (word === 'list' || word === 'count') return subjects[word](json ?? { prefix: parseKey(rest) });
  if (word === 'history') return json ? subjects.history(json.key, json) : subjects.history(parseKey(rest));
  if (json) return subjects.past(json.key, json);
  const [, at, when, key] = /^(?:([1-9]\d*)|(\d{4}-\d\d-\d\d(?:T[\d:.]+Z)?)):(.*)$/s.exec(rest) ?? [];
  if (key === undefined) throw new Error('expected past:SEQ:KEY, or past:TIME:KEY with a date or a time in UTC');
  return subjects.past(parseKey(key), at ? { at: Number(at) } : { time: instant(when) });
}

/** The expected subject as the verifier spells it, or undefined if the field is empty. */
export const chosenSubject = () => (text('expected') ? plainly(() => canonical(text('expected')), (message) => `The expected subject is not valid: ${message}.`) : undefined);
