// The documents that the server reports as damaged.
import { foreign, formatKey, fromBase64, h, link, number, recordLink } from './show.js';

/** @typedef {{ space?: number, key?: string, seq: string }} DamagedKey */
/** @typedef {{ keys?: DamagedKey[], moreKeys?: string }} Damage */

const userSpace = 0x6b;
const sqlSpace = 0x73;

/** @param {string} vault @param {DamagedKey} damaged */
function nameOf(vault, { space, key, seq }) {
  if (!key) return 'A value without a name';
  const name = fromBase64(key);
  if (space === userSpace) return link('key', { vault, key: formatKey(name), at: seq }, foreign(name));
  return [space === sqlSpace ? 'Table data ' : 'Internal data ', foreign(name)];
}

/** A list of what is affected, or false if the server names nothing. @param {string} vault @param {Damage[]} damage */
export function damagedList(vault, damage = [], most = Infinity) {
  const keys = damage.flatMap((it) => it.keys ?? []);
  const unlisted = damage.reduce((sum, it) => sum + Number(it.moreKeys ?? 0), Math.max(0, keys.length - most));
  return keys.length + unlisted > 0 && h('ul', {},
    keys.slice(0, most).map((it) => h('li', {}, nameOf(vault, it), ', written in record ', recordLink(it.seq, vault))),
    unlisted > 0 && h('li', {}, `Versions not listed here: ${number(unlisted)}`));
}
