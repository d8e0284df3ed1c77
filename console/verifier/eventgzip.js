// Unpacks a batch of events (§54.5). graven/record/events does the same. Values and lines are raw.
import { bytesOf, need, rawOf, show } from "./bytes.js";
import { MAX_BATCH, readBatch } from "./eventbatch.js";

/** @import { Batch } from "./eventbatch.js" */

const MAX_RATIO = 32;

/**
 * Returns the content of one gzip member, or null. It stops soon after the size that the trailer announces.
 * @param {string} value
 */
async function gunzip(value) {
  if (value.length < 18 || value.length > MAX_BATCH || !value.startsWith("\x1f\x8b\x08\x00")) return null;
  const size = new DataView(bytesOf(value.slice(-4)).buffer).getUint32(0, true);
  if (size > Math.min(MAX_BATCH, MAX_RATIO * value.length)) return null;
  const piece = 4096; // a browser inflates all of a piece at once
  let [at, lines] = [0, ""];
  const pieces = new ReadableStream({
    pull(to) {
      to.enqueue(bytesOf(value.slice(at, at + piece)));
      at += piece;
      if (at >= value.length) to.close();
    },
  });
  const reader = pieces.pipeThrough(new DecompressionStream("gzip")).getReader();
  while (lines.length <= size) {
    const next = await reader.read();
    if (next.done) return lines.length === size ? lines : null;
    lines += rawOf(next.value);
  }
  await reader.cancel();
  return null;
}

/**
 * Returns the lines in the value of a batch, which is the value itself unless it is compressed.
 * @param {Batch} batch
 * @param {string | null} value null if it is erased
 */
export async function linesOf(batch, value) {
  if (value === null || !readBatch(batch).gzip) return value;
  const lines = await gunzip(value).catch(() => null);
  need(lines !== null, "proof", `the batch ${show(batch.key)} is misfiled: its gzip is invalid, or expands too much`);
  return lines;
}
