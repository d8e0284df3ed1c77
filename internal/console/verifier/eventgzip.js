// Unpacks a batch of events (§54.5). graven/record/events does the same.
import { bytesOf, need, rawOf, show } from "./bytes.js";
import { MAX_BATCH, readBatch } from "./eventbatch.js";

/** @import { Batch } from "./eventbatch.js" */

const MAX_RATIO = 32;

/**
 * Returns the content of one gzip member, or null, or throws. It stops soon after the size that the trailer announces.
 * @param {Uint8Array} value
 * @param {Uint8Array} space
 */
async function gunzip(value, space) {
  if (value.length < 18 || value.length > MAX_BATCH || rawOf(value.subarray(0, 4)) !== "\x1f\x8b\x08\x00") return null;
  const size = value.subarray(-4).reduceRight((sum, byte) => sum * 256 + byte);
  if (size > Math.min(MAX_BATCH, MAX_RATIO * value.length)) return null;
  const piece = 16384; // a browser inflates all of a piece at once
  const lines = size <= space.length ? space.subarray(0, size) : new Uint8Array(size);
  let [at, length] = [0, 0];
  const pieces = new ReadableStream({
    pull(to) {
      to.enqueue(value.subarray(at, at + piece));
      at += piece;
      if (at >= value.length) to.close();
    },
  });
  const reader = pieces.pipeThrough(new DecompressionStream("gzip")).getReader();
  for (;;) {
    const next = await reader.read();
    if (next.done) return length === size ? lines : null;
    lines.set(next.value, length); // it throws if they are longer than announced, and nothing reads further
    length += next.value.length;
  }
}

/**
 * Returns the bytes of the lines in the value of a batch, which are the value itself unless it is compressed.
 * @param {Batch} batch
 * @param {Uint8Array} value
 * @param {Uint8Array} [space] gets the lines if they fit
 */
export async function unpack(batch, value, space = new Uint8Array()) {
  const lines = readBatch(batch).gzip ? await gunzip(value, space).catch(() => null) : value;
  need(lines !== null, "proof", `the batch ${show(batch.key)} is misfiled: its gzip is invalid, or expands too much`);
  return /** @type {Uint8Array} */ (lines);
}

/**
 * Is unpack for a raw value, and returns raw lines.
 * @param {Batch} batch
 * @param {string | null} value null if it is erased
 * @returns {Promise<string | null>}
 */
export const linesOf = async (batch, value) => (value === null ? null : rawOf(await unpack(batch, bytesOf(value))));
