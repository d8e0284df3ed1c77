// Checks a checkpoint against a witness policy.
import { QuorumError, VerificationError, checked } from "./errors.js";
import { type Bytes, type Checkpoint, MLDSA, type Member, ProofError, isMet, openCheckpoint, parseKey, readPolicy, show } from "./verifier.js";

/** Says which witnesses must have cosigned a checkpoint. */
export class WitnessPolicy {
  /** The verifier keys of the policy's logs. */
  readonly logs: readonly string[];
  /** The verifier keys of its witnesses. */
  readonly witnesses: readonly string[];
  readonly #quorum: Member | null;

  /** Reads a policy file as people save it. With `exact`, it accepts no CRLF, byte order mark or missing final newline. */
  constructor(file: Bytes, { exact = false }: { exact?: boolean } = {}) {
    const policy = checked(() => readPolicy(file, exact));
    this.logs = policy.logs;
    this.witnesses = policy.witnesses;
    this.#quorum = policy.quorum;
  }

  /** Throws a QuorumError unless enough witnesses have cosigned a checkpoint that one of `logKeys` has signed. */
  check({ note, size, signatures }: Checkpoint, logKeys: readonly string[] = this.logs): void {
    if (!this.#quorum) return;
    const valid = new Set<string>();
    const unchecked = new Set<string>();
    for (const key of this.witnesses) {
      const { name, id, type } = parseKey(key);
      if (!signatures.some((signature) => signature.name === name && signature.id === id)) continue;
      try {
        openCheckpoint(note, [...logKeys, key]);
        (type === MLDSA ? unchecked : valid).add(key);
      } catch (error) {
        if (!(error instanceof ProofError)) throw error; // a wrong cosignature does not count
      }
    }
    if (isMet(this.#quorum, valid)) return;
    if (isMet(this.#quorum, new Set([...valid, ...unchecked]))) {
      throw new VerificationError("version", "the quorum depends on an ML-DSA-44 cosignature, which this client cannot check; use graven verify");
    }
    const names = [...valid].map((key) => show(parseKey(key).name)).join(", ") || "none of the policy's witnesses";
    throw new QuorumError(`the checkpoint at size ${size} lacks the quorum: it is cosigned by ${names}`);
  }
}
