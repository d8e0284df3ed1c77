// Reads the bytes of a text file as people's programs save them. It uses nothing of the page.
import { decodeText } from '../../verifier/decode.js';

/** @typedef {'Windows (CR LF)' | 'Unix (LF)' | 'mixed' | ''} LineEnds Empty if the text has none. */
/**
 * @typedef {object} Text
 * @property {string} text Without a byte order mark, and with LF for each CR LF. A lone CR stays.
 * @property {string} encoding
 * @property {boolean} lossy Some bytes are not valid in the encoding, and have become U+FFFD.
 * @property {LineEnds} lineEnds
 */

// Controls that a text has no use for. Old editors end a file with 0x1A.
const hasOddControls = (/** @type {string} */ text) => /(?![\t-\r])\p{Cc}/u.test(text.at(-1) === '\x1a' ? text.slice(0, -1) : text);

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
  const { marked, text } = decodeText(bytes, { cut });
  const shown = text ?? decodeText(bytes, { cut, fatal: false }).text ?? '';
  if (shown.includes('\0') || (text === null && hasOddControls(shown))) return null;
  const encoding = marked ? `${marked} with a byte order mark` : 'UTF-8';
  return { text: shown.replaceAll('\r\n', '\n'), encoding, lossy: text === null, lineEnds: lineEndsOf(shown) };
}

/** @param {string} encoding */
const describeLoss = (encoding) => `Some bytes are not valid ${encoding}, and are shown as \ufffd.`;

/** Says how a text was read, or nothing if it is shown byte for byte. @param {Text} text */
export function describeForm({ encoding, lossy, lineEnds }) {
  const read = lossy ? describeLoss(encoding) : encoding !== 'UTF-8' && `The encoding is ${encoding}.`;
  const ends = lineEnds === 'mixed' ? 'The file mixes Windows and Unix line ends.' : lineEnds.startsWith('Windows') && 'The file has Windows line ends.';
  return [read, ends].filter(Boolean).join(' ');
}

/**
 * Says in sentences what a comparison of lines does not show. The bytes of the two files must differ.
 * @param {Text} before @param {Text} after
 */
export function describeFormChange(before, after) {
  const lossy = [before, after].find((it) => it.lossy);
  const sameText = !lossy && before.text === after.text;
  const otherEncoding = before.encoding !== after.encoding;
  const otherEnds = Boolean(before.lineEnds && after.lineEnds) && before.lineEnds !== after.lineEnds;
  const bothMixed = before.lineEnds === 'mixed' && after.lineEnds === 'mixed';
  return [
    sameText && 'The text is the same, but the files differ.',
    otherEncoding && `The encoding changed from ${before.encoding} to ${after.encoding}.`,
    lossy && `${describeLoss(lossy.encoding)} Changes to them may not show.`,
    otherEnds && `The line ends changed from ${before.lineEnds} to ${after.lineEnds}.`,
    bothMixed && (sameText && !otherEncoding ? 'Some line ends changed between Windows (CR LF) and Unix (LF).' : 'Both versions mix Windows and Unix line ends, which are not compared.'),
  ].filter(Boolean).join(' ');
}
