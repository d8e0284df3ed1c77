// Reads the bytes of a text file as people's programs save them. It uses nothing of the page.

/** @typedef {'Windows (CR LF)' | 'Unix (LF)' | 'mixed' | ''} LineEnds Empty if the text has none. */
/**
 * @typedef {object} Text
 * @property {string} text Without a byte order mark, and with LF for each CR LF. A lone CR stays.
 * @property {string} encoding
 * @property {boolean} guessed Nothing in the file names the encoding, and the bytes could mean other letters.
 * @property {LineEnds} lineEnds
 */

/** @type {[number[], string][]} */
const marks = [[[0xef, 0xbb, 0xbf], 'UTF-8'], [[0xff, 0xfe], 'UTF-16LE'], [[0xfe, 0xff], 'UTF-16BE']];

// Controls that a text has no use for. Windows-1252 gives its five unassigned bytes as such. Old editors end a file with 0x1A.
const hasOddControls = (/** @type {string} */ text) => /(?![\t-\r])\p{Cc}/u.test(text.at(-1) === '\x1a' ? text.slice(0, -1) : text);

/** @param {Uint8Array} bytes @param {string} encoding @param {boolean} cut */
function decode(bytes, encoding, cut) {
  try {
    return new TextDecoder(encoding, { fatal: true, ignoreBOM: true }).decode(bytes, { stream: cut });
  } catch {
    return null;
  }
}

/** Latin text in UTF-16 has a zero in most high bytes, and hardly any in the low ones. @param {Uint8Array} bytes */
function evidentUTF16(bytes) {
  const zeros = [0, 0];
  bytes.forEach((byte, i) => (zeros[i % 2] += Number(byte === 0)));
  const units = bytes.length / 2;
  if (units < 3 || Math.max(...zeros) < 0.6 * units || Math.min(...zeros) > 0.1 * units) return null;
  return zeros[1] > zeros[0] ? 'UTF-16LE' : 'UTF-16BE';
}

/** @param {Uint8Array} bytes @param {boolean} cut @returns {{ exact: string | null, encoding: string, guessed: boolean }} */
function detect(bytes, cut) {
  const [mark, marked] = marks.find(([start]) => start.every((byte, i) => bytes[i] === byte)) ?? [];
  if (mark && marked) return { exact: decode(bytes.subarray(mark.length), marked, cut), encoding: `${marked} with a byte order mark`, guessed: false };
  const wide = evidentUTF16(bytes);
  const utf8 = wide ? null : decode(bytes, 'UTF-8', cut);
  if (utf8 !== null) return { exact: utf8, encoding: 'UTF-8', guessed: false };
  const encoding = wide ?? 'Windows-1252';
  const exact = decode(bytes, encoding, wide ? cut : true); // without `stream`, some versions of Node.js read ISO 8859-1 instead
  // In western languages most letters are ASCII. Text in another script would come out as nonsense.
  const isLikely = exact !== null && !hasOddControls(exact) && (wide || 2 * bytes.filter((byte) => byte > 0x7f).length <= bytes.length);
  return { exact: isLikely ? exact : null, encoding, guessed: true };
}

/** @param {string} text @returns {LineEnds} */
function lineEndsOf(text) {
  const [windows, unix] = [text.includes('\r\n'), /(?<!\r)\n/.test(text)];
  if (windows) return unix ? 'mixed' : 'Windows (CR LF)';
  return unix ? 'Unix (LF)' : '';
}

/**
 * Returns the text in a file, or null if it is not text.
 * @param {Uint8Array} bytes
 * @param {boolean} cut The bytes are only the start of the file, and may end inside a character.
 * @returns {Text | null}
 */
export function readText(bytes, cut = false) {
  const { exact, encoding, guessed } = detect(bytes, cut);
  if (exact === null || exact.includes('\0')) return null;
  return { text: exact.replaceAll('\r\n', '\n'), encoding, guessed, lineEnds: lineEndsOf(exact) };
}

/** @param {Text} text */
const encodingOf = ({ encoding, guessed }) => (guessed ? `${encoding} (guessed)` : encoding);

/** Says how a text was read, or nothing if it is shown byte for byte. @param {Text} text */
export function describeForm({ encoding, guessed, lineEnds }) {
  const read = guessed ? `The encoding was guessed to be ${encoding}, so some letters may be wrong.` : encoding !== 'UTF-8' && `The encoding is ${encoding}.`;
  const ends = lineEnds === 'mixed' ? 'The file mixes Windows and Unix line ends.' : lineEnds.startsWith('Windows') && 'The file has Windows line ends.';
  return [read, ends].filter(Boolean).join(' ');
}

/**
 * Says in sentences what a comparison of lines does not show. The bytes of the two files must differ.
 * @param {Text} before @param {Text} after
 */
export function describeFormChange(before, after) {
  const sameText = before.text === after.text;
  const otherEncoding = before.encoding !== after.encoding;
  const otherEnds = Boolean(before.lineEnds && after.lineEnds) && before.lineEnds !== after.lineEnds;
  const bothMixed = before.lineEnds === 'mixed' && after.lineEnds === 'mixed';
  const guess = [before, after].find((it) => it.guessed);
  return [
    sameText && 'The text is the same, but the files differ.',
    otherEncoding && `The encoding changed from ${encodingOf(before)} to ${encodingOf(after)}.`,
    !otherEncoding && guess && `The encoding was guessed to be ${guess.encoding}, so some letters may be wrong.`,
    otherEnds && `The line ends changed from ${before.lineEnds} to ${after.lineEnds}.`,
    bothMixed && (sameText && !otherEncoding ? 'Some line ends changed between Windows (CR LF) and Unix (LF).' : 'Both versions mix Windows and Unix line ends, which are not compared.'),
  ].filter(Boolean).join(' ');
}
