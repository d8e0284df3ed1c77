// Finds out which kind of evidence a file is, and verifies it.
import { ProofError, bytesOf, rawOf } from '../../verifier/bytes.js';
import { readChain } from '../../verifier/evidence/custody.js';
import { HANDOVER } from '../../verifier/evidence/handover.js';
import { readSaved } from '../../verifier/evidence/saved.js';
import { readTimed } from '../../verifier/evidence/timed.js';
import { originOf } from '../../verifier/index.js';
import { parseKey } from '../../verifier/note.js';
import { isEvidenceRecord } from '../../verifier/timestamp/record.js';
import { checkCustody } from './custody.js';
import { checkEvidenceRecord } from './evidence.js';
import * as form from './form.js';
import { checkProof } from './proof.js';
import { openRows } from './rows.js';
import { chosenSubject } from './subject.js';
import { openTimed } from './timed.js';
import { chosenTrust } from './trust.js';

/** @import { Gaps } from '../../verifier/evidence/gaps.js' */
/** @import { Trust } from '../../verifier/evidence/trust.js' */
/** @import { Outcome, PackageOutcome } from './result.js' */

/**
 * A kind of text file. `open` does the checks that damage in transit would fail, and returns the rest of the work.
 * @typedef {object} Kind
 * @property {RegExp} header
 * @property {(raw: string) => string} origin the log that the file names
 * @property {{ cosigner?: boolean, policy?: boolean, subject?: boolean }} [applies] by default, all do
 * @property {(raw: string, trust: Trust, subject?: string) => () => Promise<Outcome>} open
 */

const MAX_PROOF = 128 << 20;
/** @param {string} raw */
const originIn = (raw) => originOf(bytesOf(raw));

/** @type {Kind[]} */
const KINDS = [
  { header: /^graven-time-proof \d/, origin: (raw) => originIn(readTimed(raw).proof), open: openTimed },
  { header: /^graven-rows \d/, origin: originIn, applies: { cosigner: false, subject: false }, open: openRows },
  {
    header: /^graven-custody \d/, origin: (raw) => parseKey(readChain(raw)[0].vkey).name, applies: { cosigner: false, policy: false },
    open: (raw, trust, subject) => () => checkCustody(readChain(raw), trust, subject),
  },
  {
    header: /^(graven-proof |c2sp\.org\/tlog-proof@v)\d/,
    origin(raw) {
      if (!/^\S+[ v]1[ \t]*\r?\n/.test(raw)) throw new ProofError('version', 'The proof has an unknown version. Use a newer version of Graven.');
      return originIn(raw);
    },
    open(raw, trust, subject) {
      const result = raw.startsWith(HANDOVER) ? trust.openHandover(raw, subject) : trust.open(raw, subject);
      return () => checkProof(result, raw, trust);
    },
  },
];

/** @param {string} name */
const notEvidence = (name) => new Error(`${name} is not evidence that Graven can verify. Choose a proof, a chain of custody, an evidence record or an audit package. To check a document, choose its proof first.`);

/** @param {File} file @param {string} start its first bytes, raw */
const isZip = ({ name }, start) => start.startsWith('PK\x03\x04') && !/\.(docx|xlsx|pptx|od[tsp])$/i.test(name);

/** @param {Uint8Array} bytes */
const namesProof = (bytes) => /graven[-\s>=\xc2\xa0]*(proof|rows|time-proof|custody)|tlog-proof/i.test(rawOf(bytes).replaceAll('\0', ''));

/** Tells evidence from a document, by the file's first megabyte. @param {File} file */
export async function mayBeEvidence(file) {
  const bytes = await form.content(new File([file.slice(0, 1 << 20)], file.name));
  const start = rawOf(bytes.subarray(0, 8));
  return isZip(file, start) || isEvidenceRecord(start) || namesProof(bytes);
}

/** @param {string} raw */
const kindOf = (raw) => KINDS.find(({ header }) => header.test(raw));

/**
 * The verifier of packages is a quarter of the page's weight, so it is loaded with the first package.
 * @type {(chosen: File | File[] | FileSystemDirectoryEntry, name: string, gaps: Gaps, signal: AbortSignal) => Promise<PackageOutcome>}
 */
export async function checkFolder(chosen, name, gaps, signal) {
  const { checkPackage, openFolder } = await import('./package.js').catch((cause) => {
    throw new Error('The code that verifies packages could not be loaded from the server. Connect to the network, and reload this page.', { cause });
  });
  return checkPackage(await openFolder(chosen), name, gaps, signal);
}

/** @type {(file: File, gaps: Gaps, signal: AbortSignal) => Promise<Outcome | PackageOutcome>} */
export async function checkFile(file, gaps, signal) {
  const start = rawOf(await form.content(new File([file.slice(0, 8)], file.name)));
  if (isZip(file, start)) return checkFolder(file, file.name, gaps, signal);
  if (/\.(tar|tgz|gz|7z|zst|xz)$/i.test(file.name)) throw new Error(`${file.name} is an archive that this page cannot open. Unpack it, and choose the proof or the folder of the audit package.`);
  const bytes = await form.content(file, MAX_PROOF);
  if (isEvidenceRecord(start)) return checkEvidenceRecord(rawOf(bytes), gaps);
  if (!namesProof(bytes)) throw notEvidence(file.name);

  form.offer('vkey');
  const { origin, applies, isHandover } = readSaved(bytes, file.name, kindOf, (raw, kind) => ({ origin: kind.origin(raw), applies: kind.applies, isHandover: raw.startsWith(HANDOVER) }));
  const subject = applies?.subject === false ? undefined : chosenSubject();
  const trust = await chosenTrust(origin, gaps, applies);
  if (!isHandover) trust.expect(origin);
  return readSaved(bytes, file.name, kindOf, (raw, kind) => kind.open(raw, trust, subject))();
}
