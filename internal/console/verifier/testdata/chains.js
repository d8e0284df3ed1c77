// Compares the verdicts on time-stamp tokens with those of Go, which chains_test.go sends as lines of JSON.
import { createInterface } from "node:readline";
import { ProofError, orNull } from "../bytes.js";
import { HASHES, readToken } from "../check/evidence.js";
import { readCertificates } from "../timestamp/certificate.js";
import { verifyToken } from "../timestamp/token.js";

async function judge({ token, roots }) {
  try {
    const trusted = roots.flatMap((root) => orNull(() => readCertificates(Buffer.from(root, "base64"))) ?? []);
    return await verifyToken(readToken(Buffer.from(token, "base64").toString("latin1"), HASHES), trusted);
  } catch (error) {
    if (!(error instanceof ProofError)) throw error;
    return { refusal: error.message };
  }
}

const counts = { valid: 0, invalid: 0, stricter: 0, laxer: 0 };
for await (const line of createInterface(process.stdin)) {
  const go = JSON.parse(line);
  const js = await judge(go);
  if (js.expires === go.expires) {
    counts[go.expires ? "valid" : "invalid"]++;
    continue;
  }
  const isStricter = (js.expires ?? "") < (go.expires ?? "");
  counts[isStricter ? "stricter" : "laxer"]++;
  if (isStricter && go.themes.includes("mutation")) continue;
  console.log(`seed ${go.seed} (${go.themes}): JavaScript: ${js.expires ?? js.refusal}; Go: ${go.expires ?? go.refusal}`);
  process.exitCode = 1;
}
console.log(counts);
