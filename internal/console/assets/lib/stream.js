// Reads the response of a streaming method in the Connect protocol: JSON messages, each after a flag byte and a length.
import { ApiError } from './api.js';

const endFlag = 2;
const largestMessage = 1 << 20;

/**
 * Returns up to `most` messages and closes the stream, so that a long result does not keep the server waiting.
 * @param {Response} response
 * @param {number} most
 * @returns {Promise<{ messages: any[], more: boolean }>}
 */
export async function firstMessages(response, most) {
  const brokenOff = () => new ApiError('unavailable', 'The response of the server was cut off or malformed. Reload the page.');
  const reader = response.body?.getReader();
  let buffer = new Uint8Array();
  /** @param {number} length */
  const take = async (length) => {
    while (buffer.length < length) {
      const piece = (await reader?.read().catch(() => null))?.value;
      if (!piece) throw brokenOff();
      const longer = new Uint8Array(buffer.length + piece.length);
      longer.set(buffer);
      longer.set(piece, buffer.length);
      buffer = longer;
    }
    const taken = buffer.slice(0, length);
    buffer = buffer.subarray(length);
    return taken;
  };
  try {
    for (const messages = []; ;) {
      const head = new DataView((await take(5)).buffer);
      if (head.getUint32(1) > largestMessage) throw brokenOff();
      const message = JSON.parse(new TextDecoder().decode(await take(head.getUint32(1))));
      const last = Boolean(head.getUint8(0) & endFlag);
      if (last && message.error) throw new ApiError(message.error.code, `The server returned an error: ${message.error.message}`);
      if (last || messages.length === most) return { messages, more: !last };
      messages.push(message);
    }
  } finally {
    reader?.cancel().catch(() => {}); // a stream that has failed cannot be cancelled
  }
}
