// Witness policies, for gate.js, the console and the TypeScript client. This is not an entry point of the package.
import type { Bytes } from "./index.js";

/** A witness has `vkey`. A group has `members`, of which `need` must have signed. `name` is raw. */
export type Member = { name: string; vkey: string } | { name: string; need: number; members: Member[] };

export interface Policy {
  logs: string[];
  witnesses: string[];
  /** Null for "quorum none". */
  quorum: Member | null;
}

/** Reads a policy file as people save it, or throws a ProofError. With `exact`, it accepts no CRLF, byte order mark or missing final newline. */
export function readPolicy(file: Bytes, exact?: boolean): Policy;
/** Reports whether the witnesses with these verifier keys satisfy a member. */
export function isMet(member: Member, signed: Set<string>): boolean;
