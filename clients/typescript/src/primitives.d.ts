// A "raw" string has one character for each byte, so it compares as bytes do.
import type { Bytes } from "../../../console/verifier/index.js";

export function rawOf(data: Bytes): string;
export function bytesOf(raw: string): Uint8Array;
/** The text that the bytes spell, or null if they are not UTF-8. */
export function textOf(raw: string): string | null;
export function hex(raw: string): string;
/** Quotes foreign text for a message: short, and printable ASCII. */
export function show(text: string): string;
/** Writes a string as canonical JSON (§2). */
export function quote(text: string): string;

export const LOG: 1;
export const WITNESS: 4;
export const MLDSA: 6;
/** Parses a verifier key strictly, or throws a ProofError. `raw` is the type byte followed by the public key. */
export function parseKey(vkey: string): { vkey: string; name: string; id: string; label: string; type: number; raw: string };

export class SHA256 {
  update(bytes: Uint8Array): this;
  digest(): Uint8Array;
}
