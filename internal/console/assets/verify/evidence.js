// The inputs and the outcome of an evidence record.
import { hex, need } from '../../verifier/bytes.js';
import { requireWebCrypto } from '../../verifier/evidence/value.js';
import { checkRecord, describeStamp } from '../../verifier/timestamp/record.js';
import { readCertificates } from '../../verifier/timestamp/certificate.js';
import { plainly } from '../lib/keyfile.js';
import { foreign, number } from '../lib/show.js';
import * as form from './form.js';

/** @import { Gaps } from '../../verifier/evidence/gaps.js' */
/** @import { Outcome } from './result.js' */

/** The root certificates in the form. */
export async function chosenRoots() {
  const roots = [];
  for (const file of form.files('tsa-root')) {
    const bytes = await form.content(file);
    roots.push(...plainly(() => readCertificates(bytes), (message) => `${file.name} cannot be used as a root certificate: ${message}.`));
  }
  if (roots.length > 0) requireWebCrypto('a time stamp');
  return roots;
}

/** @type {(raw: string, gaps: Gaps) => Promise<Outcome>} */
export async function checkEvidenceRecord(raw, gaps) {
  const head = raw.charCodeAt(1) - 0x7e;
  need(raw[head + 2] === '\x01', 'version', 'The evidence record has an unknown version. Ask for one that follows RFC 4998.');
  if (parseInt(hex(raw.slice(2, head)), 16) > raw.length - head) throw new Error('The evidence record is truncated, so nothing was verified. Get the complete file.');
  form.offer('document', 'value-key', 'tsa-root');
  const [[file], valueKey, roots] = [form.files('document'), form.chosenValueKey(), await chosenRoots()];
  const missing = [!file && 'the document', roots.length === 0 && 'the root certificate of the time-stamp authority'].filter(Boolean);
  if (missing.length > 0) gaps.add(`This is an evidence record, which proves when a document existed. To verify it, choose ${missing.join(' and ')} below.`);
  requireWebCrypto('a time stamp');
  const stamped = await checkRecord(raw, file && (await form.storedForm(file, valueKey)), roots, gaps, () => {
    need(!valueKey, 'proof', 'The evidence record is not about this document. Either the document was changed, or the value key belongs to another value.');
    need(!form.checked('unencrypted'), 'proof', 'The evidence record is not about this document. One of them was changed, or they do not belong together.');
    gaps.add('The evidence record does not match this document as it is. Either the document was changed or forged, or it was stored encrypted. An evidence record does not say which, so this page cannot tell. Enter the document\'s value key below, or select that it was stored without encryption.');
  });
  return {
    basis: 'the root certificate that you chose', claim: `The document ${describeStamp(stamped)}`,
    facts: { Document: file && foreign(file.name), 'Time stamps': `${number(stamped.stamps)}, including renewals` },
    checked: valueKey ? ['The document is the plaintext of the ciphertext that was stamped.'] : [],
    limits: ['That no certificate was revoked.', 'Who stored the document, or under which key.'],
  };
}
