// Holds the verifier against what the Go tests send.
import { createInterface } from "node:readline";

export async function* inputs() {
  for await (const line of createInterface({ input: process.stdin })) yield JSON.parse(line);
}

// Where `got` lacks something of `want`; nothing if it has all.
export function lack(got, want, path) {
  if (got instanceof Uint8Array) got = Buffer.from(got).toString("base64");
  if (!got || !want || typeof want !== "object") return (got ?? null) === want ? "" : `${path} is ${got}, wanted ${want}`;
  return Object.getOwnPropertyNames(want).map((name) => lack(got[name], want[name], `${path}.${name}`)).find(Boolean);
}

// How a verifier differs from Go on a vector; nothing if it does not.
export function difference({ verify, parseRecord, originOf, ProofError }, { file, vkeys, options, want, why, damaged }) {
  const bytes = Buffer.from(file ?? "", "base64");
  let got;
  try {
    got = vkeys ? verify(bytes, vkeys, options ?? {}) : parseRecord(bytes);
  } catch (error) {
    if (!(error instanceof ProofError)) return `crashed: ${error.stack}`;
    if (want) return `refused: ${error.message}`;
    return damaged === null || damaged === (error.code === "damaged") ? "" : `${error.code}: ${error.message}; Go: ${why}`;
  }
  if (!want) return `accepted; Go: ${why}`;
  if (vkeys && originOf(bytes) !== got.checkpoint.origin) return "originOf gives another origin";
  const cosigned = got.checkpoint?.signatures.filter((s) => s.checked && "seconds" in s).map((s) => s.seconds);
  return lack({ ...got, cosigned }, want, "result");
}
