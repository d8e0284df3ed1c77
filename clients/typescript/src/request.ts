// The digest of what a transaction asked for (docs/format.md §2.2).
import { toBase64 } from "./bytes.js";
import { type LogRecord, type Op, idOf, quote, rawOf, textOf } from "./verifier.js";

/** The fields of all ops and conditions, in canonical order. The vault adds prev, skip and n, which are not part of a request. */
const FIELDS = ["op", "space", "key", "absent", "present", "seq", "value", "size", "type", "chunks", "enc", "if", "from", "to", "since"];

function member(name: string, value: unknown): string {
  if (value instanceof Uint8Array) {
    const text = textOf(rawOf(value));
    return text === null ? `"${name}64":"${toBase64(value)}"` : member(name, text);
  }
  if (typeof value === "object") return `"${name}":${canonical(value as Record<string, unknown>)}`;
  return `"${name}":${typeof value === "string" ? quote(value) : value}`;
}

function canonical(fields: Record<string, unknown>): string {
  return `{${FIELDS.filter((name) => fields[name] !== undefined).map((name) => member(name, fields[name])).join(",")}}`;
}

/** Reports whether a transaction's record has the digest of a request for exactly these ops. */
export function isRequestOf(record: LogRecord, ops: Op[]): boolean {
  const named = ["actor", "id", "class"].filter((name) => record[name] !== undefined).map((name) => member(name, record[name]));
  const lines = ["graven/req/v1", `{${named.join(",")},"count":${ops.length}}`, ...ops.map(canonical), ""];
  return idOf(new TextEncoder().encode(lines.join("\n"))) === record.req;
}
