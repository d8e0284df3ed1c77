// "graven-verifier/encrypted" checks the plaintext of an encrypted value against a proof, which is about the stored
// bytes. It requires WebCrypto. Without that, its functions reject with a ProofError of the code "version".
import type { Bytes, Op, Version } from "./index.js";

/** How many bytes longer the stored value is than its plaintext. */
export const OVERHEAD: 72;

/** Node has WebCrypto. Browsers offer it only to pages from HTTPS or localhost. */
export function hasWebCrypto(): boolean;

/** Returns the bytes that a vault stores for a plaintext. `valueKey` is in base64, as the server sends it. */
export function encrypt(plaintext: Bytes, valueKey: string): Promise<Uint8Array>;

/** Resolves if `plaintext` is the value of a proven version or op, and rejects with a ProofError otherwise. */
export function verifyPlaintext(version: Version | Op, plaintext: Bytes, valueKey: string): Promise<void>;
