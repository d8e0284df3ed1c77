// Audit packages and event proofs (§31). This module adds what the package's own page leaves
// to graven verify: handovers, cosignatures, a least size, and the signatures of time stamps.
import { ProofError, bytesOf } from '../../verifier/bytes.js';
import { isPackage, verifyPackage } from '../../verifier/check/package.js';
import { verdictOf } from '../../verifier/check/verdict.js';
import { moment } from '../../verifier/check/wording.js';
import { hasWebCrypto } from '../../verifier/encrypted.js';
import { Authorities, refuseLapsed } from '../../verifier/timestamp/record.js';
import { readCertificates } from '../../verifier/timestamp/certificate.js';
import { droppedFolder } from '../../verifier/ui/dropped.js';
import { pickedFolder } from '../../verifier/ui/folders.js';
import { zipFolder } from '../../verifier/ui/zip.js';
import { $, fill, foreign, number, size } from '../lib/show.js';
import { chosenRoots } from './evidence.js';
import * as form from './form.js';
import { chosenTrust, compareWithMemory } from './trust.js';

/** @import { Folder, Options } from '../../verifier/check/types.js' */
/** @import { Gaps } from '../../verifier/evidence/gaps.js' */
/** @import { Checkpoint } from '../../verifier/index.js' */
/** @import { Certificate } from '../../verifier/timestamp/certificate.js' */
/** @import { PackageOutcome } from './result.js' */

/** Checks the tokens of a package: under the viewer's roots, or else under its own, which shows only that they are intact. */
class Stamps {
  /** @type {Authorities | undefined} */
  #authorities;
  #span = { first: '~', last: '', expires: '~' };
  lapsed = 0;

  /**
   * @param {Certificate[]} roots
   * @param {Gaps} gaps
   */
  constructor(roots, gaps) {
    this.gaps = gaps;
    this.trusted = roots.length > 0;
    if (this.trusted) this.#authorities = new Authorities(roots, gaps);
  }

  /** @type {NonNullable<Options['checkTokens']>} */
  check = async (name, chains, own) => {
    this.#authorities ??= new Authorities(own ? readCertificates(bytesOf(own)) : []);
    const stamped = await this.#authorities.verify(chains).catch((error) => Promise.reject(Object.assign(error, { message: `${name}: ${error.message}` })));
    if (this.trusted) refuseLapsed(stamped, this.gaps);
    if (stamped.lapsed) this.lapsed++;
    const { first, last, expires } = this.#span;
    this.#span = { first: [first, stamped.time].sort()[0], last: [last, stamped.time].sort()[1], expires: [expires, stamped.expires].sort()[0] };
  };

  /** @type {(outcome: PackageOutcome) => void} */
  report({ checked, open }) {
    const { first, last, expires } = this.#span;
    checked.push(`An authority that you trust has stamped every value, between ${moment(first)} and ${moment(last)}. The evidence is valid until ${moment(expires)}.`);
    open.push('Not checked: whether a certificate of the time-stamp authority was revoked.');
  }
}

/** @param {File | File[] | FileSystemDirectoryEntry} chosen a ZIP archive, the files of a picked folder, or a dropped folder */
export async function openFolder(chosen) {
  if (chosen instanceof File) return zipFolder(chosen);
  return Array.isArray(chosen) ? pickedFolder(chosen) : droppedFolder(chosen);
}

/** The report as it claims to be, to choose the inputs by. @type {(folder: Folder, name: string) => Promise<string>} */
async function claimedReport(folder, name) {
  if (!(await isPackage(folder))) throw new Error(`${name} is not an audit package, because it has no report.txt that Graven wrote. Choose the folder or the ZIP archive that has that file.`);
  const report = await folder.file('report.txt');
  if (!report) throw new ProofError('proof', 'report.txt: the file is missing');
  return (await report.slice(0, 512 << 10).text()).replaceAll('\r\n', '\n');
}

/** @type {(folder: Folder, name: string, gaps: Gaps, signal: AbortSignal) => Promise<PackageOutcome>} */
export async function checkPackage(folder, name, gaps, signal) {
  const claimed = await claimedReport(folder, name);
  const origin = /^origin (.+)$/m.exec(claimed)?.[1];
  if (!origin) throw new ProofError('format', 'report.txt: it does not name a log');
  const [unsigned, hasStamps] = [!claimed.includes('\n\n'), /^stamped [1-9]/m.test(claimed)];
  const trust = await chosenTrust(origin, gaps);
  trust.expect(origin);
  const key = /^key (.+)$/m.exec(claimed)?.[1];
  const isUnknown = key && !trust.logs.includes(key);
  if (isUnknown) trust.lackKey(trust.former.includes(key));
  if (unsigned && !form.checked('unsigned')) gaps.add('The report of this package is not signed, as happens with a package from a mirror or a backup. Anyone can also remove a signature. If you expect that, accept it below. All proofs are still verified.');
  const stamps = new Stamps((hasStamps && (await gaps.attempt(chosenRoots))) || [], gaps);

  /** @type {Checkpoint | undefined} */
  let checkpoint;
  const result = await verifyPackage(folder, isUnknown ? [key] : trust.logs, {
    allowUnsigned: unsigned,
    gap: (sentence) => gaps.add(sentence),
    checkCheckpoint: (listed) => {
      trust.admit(listed);
      checkpoint ??= listed;
    },
    checkTokens: hasWebCrypto() ? stamps.check : undefined,
    progress: ({ files, bytes }) => {
      signal.throwIfAborted();
      fill($('progress'), `Checked ${number(files)} files, ${size(bytes)}.`);
    },
  });
  if (!checkpoint) throw new ProofError('proof', 'the package has no proof of a list');
  const { report, signed, proven, unchecked } = result;
  const { counts } = report;
  if (stamps.trusted && counts.stamped < counts.values) {
    gaps.add(`Only ${number(counts.stamped)} of ${number(counts.values)} values have a time stamp. Ask for a package that was written after the next stamp, or remove the root certificate to verify all else.`);
  }
  const seen = await compareWithMemory(trust, checkpoint);
  const { sentences, caveats } = verdictOf(result, { basis: trust.basis, cosigners: trust.cosignersOf(checkpoint), stampsTrusted: stamps.trusted, lapsed: stamps.lapsed });
  /** @type {PackageOutcome} */
  const outcome = {
    sentences, open: caveats, doubtful: trust.doubtful || !signed || !report.complete,
    facts: {
      Package: foreign(name), Log: foreign(report.origin),
      Position: `record ${number(report.position)}, committed at ${moment(report.time)} by the log's own clock`,
      Checkpoint: [`${number(report.size)} records. `, foreign(seen)],
      Contents: /** @type {const} */ (['entries', 'keys', 'values', 'erased', 'tables', 'rows']).filter((what) => counts[what] > 0).map((what) => `${what}: ${number(counts[what])}`).join(', ') || 'no entries',
      Stream: report.notes.filter((note) => note.startsWith('NO SUCH STREAM: ')).map(foreign)[0],
      Predecessor: report.notes.filter((note) => note.startsWith('NEW ORIGIN ')).reduce((/** @type {unknown} */ earlier, note) => [earlier, foreign(note)], null),
    },
    checked: [...proven.slice(1), ...trust.cosigned(checkpoint)],
    limits: [...unchecked, 'That others were shown the same log.'],
  };
  if (stamps.trusted) stamps.report(outcome);
  return outcome;
}
