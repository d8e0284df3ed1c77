// Turns the bytes of a text file into text: UTF-8, or what its byte order mark says.

/** @type {[number[], string][]} */
const marks = [[[0xef, 0xbb, 0xbf], "UTF-8"], [[0xff, 0xfe], "UTF-16LE"], [[0xfe, 0xff], "UTF-16BE"]];

/**
 * Returns the text without its mark, or null if it is not valid. `marked` is the encoding that the mark names.
 * @param {Uint8Array} bytes
 * @param {{ cut?: boolean, fatal?: boolean }} options With `cut`, the bytes may end inside a character. Without `fatal`, wrong bytes become U+FFFD.
 */
export function decodeText(bytes, { cut = false, fatal = true } = {}) {
  const marked = marks.find(([mark]) => mark.every((byte, i) => bytes[i] === byte))?.[1];
  try {
    return { marked, text: new TextDecoder(marked, { fatal }).decode(bytes, { stream: cut }) };
  } catch {
    return { marked, text: null };
  }
}
