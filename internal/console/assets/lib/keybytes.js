// Keys are bytes, and the ledger sorts them as bytes.

/** Negative if a sorts before b, and 0 if they are equal. @param {Uint8Array} a @param {Uint8Array} b */
export function order(a, b) {
  const i = a.findIndex((byte, at) => byte !== b[at]);
  return i < 0 || i >= b.length ? a.length - b.length : a[i] - b[i];
}

/** @param {Uint8Array} key @param {Uint8Array} prefix */
export const startsWith = (key, prefix) => prefix.every((byte, i) => key[i] === byte);

/** @param {Uint8Array} a @param {Uint8Array} b */
export const join = (a, b) => Uint8Array.from([...a, ...b]);

export const slash = 0x2f;
