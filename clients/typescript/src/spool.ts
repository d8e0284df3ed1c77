import { randomUUID } from "node:crypto";
import { open, unlink } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Content } from "./content.js";

/** Saves a stream in a temporary file. The file has no name, so it disappears when it is closed or the process dies. */
export async function spool(chunks: AsyncIterable<Uint8Array>): Promise<Content> {
  const path = join(tmpdir(), `graven-${randomUUID()}`);
  const file = await open(path, "wx+", 0o600);
  let size = 0;
  try {
    await unlink(path);
    for await (const chunk of chunks) {
      await file.appendFile(chunk);
      size += chunk.length;
    }
  } catch (error) {
    await file.close();
    throw error;
  }
  async function read(from: number, to: number): Promise<Uint8Array> {
    const { buffer, bytesRead } = await file.read(new Uint8Array(to - from), 0, to - from, from);
    if (bytesRead !== buffer.length) throw new Error(`read ${bytesRead} of ${buffer.length} bytes from a temporary file in ${tmpdir()}`);
    return buffer;
  }
  return { size, read, close: () => file.close() };
}
