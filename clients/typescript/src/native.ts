// Node's own code in place of the verifier's portable JavaScript. Bytes are raw strings.
import { isUtf8 } from "node:buffer";
import crypto from "node:crypto";
import type { Native } from "./verifier.js";

const bytes = (raw: string) => Buffer.from(raw, "latin1");
let last: { x: string; key: crypto.KeyObject } | undefined;

export const nodeNative: Native = {
  // Node has crypto.hash from 20.12 on.
  hash: (raw) => crypto.hash?.("sha256", bytes(raw), "binary"),

  // The verifier's decoder throws for each binary key, which takes longer than a hash path.
  text(raw) {
    const data = bytes(raw);
    return isUtf8(data) ? data.toString() : null;
  },

  // Like the verifier, OpenSSL uses no cofactor, and requires S below the group's order. The verifier refuses weak keys.
  ed25519(raw) {
    const data = bytes(raw);
    const x = data.toString("base64url", 64, 96);
    if (last?.x !== x) last = { x, key: crypto.createPublicKey({ format: "jwk", key: { kty: "OKP", crv: "Ed25519", x } }) };
    return crypto.verify(null, data.subarray(96), last.key, data.subarray(0, 64));
  },
};
