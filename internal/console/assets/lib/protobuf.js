// As much of the binary form of protobuf as large answers need. In JSON they would take several times their size in memory.
import { ApiError } from './api.js';
import { utf8 } from './show.js';

const [varintType, bytesType] = [0, 2];

/**
 * @param {number} n
 * @returns {number[]}
 */
const varint = (n) => (n < 128 ? [n] : [128 + (n % 128), ...varint(Math.floor(n / 128))]);

/**
 * Writes a message of strings and flags.
 * @param {Record<number, string | true>} fields by their numbers
 */
export function encode(fields) {
  return Uint8Array.from(Object.entries(fields).flatMap(([number, value]) => (value === true
    ? [...varint(8 * Number(number) + varintType), 1]
    : [...varint(8 * Number(number) + bytesType), ...varint(utf8(value).length), ...utf8(value)])));
}

/**
 * Returns the values of a field of bytes, strings or messages. They are parts of the message, not copies.
 * @param {Uint8Array<ArrayBuffer>} message
 * @param {number} number
 */
export function valuesOf(message, number) {
  const malformed = () => new ApiError('unavailable', 'The response of the server was cut off or malformed. Reload the page.');
  const values = [];
  let at = 0;
  const readVarint = () => {
    for (let value = 0, weight = 1; at < message.length && weight < 2 ** 70; weight *= 128) {
      value += (message[at] & 127) * weight;
      if (message[at++] < 128) return value;
    }
    throw malformed();
  };
  while (at < message.length) {
    const [tag, value] = [readVarint(), readVarint()];
    if (tag % 8 === varintType) continue;
    if (tag % 8 !== bytesType || value > message.length - at) throw malformed();
    if (tag === 8 * number + bytesType) values.push(message.subarray(at, at + value));
    at += value;
  }
  return values;
}
