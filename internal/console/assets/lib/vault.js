// A vault of the server, which is not believed. All that its methods return is proven, under a
// checkpoint of the history that this browser knows; those whose names begin with "said" excepted.
import { encrypt, hasWebCrypto, verifyPlaintext } from '../../verifier/encrypted.js';
import { ErasedKeys } from '../../verifier/erasedlines.js';
import { isShared } from '../../verifier/eventtype.js';
import { historyPage } from '../../verifier/history.js';
import { ProofError, Tree, idOf, openCheckpoint, parseRecord, subjects, verify, wideOps } from '../../verifier/index.js';
import { claimedLoss, describeLoss, newOrigins } from '../../verifier/origin.js';
import { ApiError, asciiJSON, ask, call, listVaults } from './api.js';
import { Unverified, ifAllowed } from './page.js';
import { encode, valuesOf } from './protobuf.js';
import { valuesIn } from './sentvalues.js';
import { $, fill, foreign, formatKey, fromBase64, hex, link, textOf, toBase64 } from './show.js';
import { firstMessages } from './stream.js';
import { evidence, given, memory, names, origins, witnesses } from './trusted.js';

const lie = (message) => new ProofError('proof', message);
const encryptionOverhead = 72; // bytes that a stored value has beyond its plaintext
const pageLength = 50; // versions
const partial = 'Your access covers only a part of the vault, and not the record that gives its name. ';
const bytesOf = async (answer) => new Uint8Array(await answer.arrayBuffer());
const atFlag = (at) => (at ? ['--at', at] : []);

/** Opens a vault, this page's unless another is named, and comes to its newest checkpoint. */
export async function openVault(name = document.body.dataset.vault, listed = undefined) {
  if (!/^[a-z0-9][a-z0-9._-]{0,62}$/.test(name)) throw new Error('This is not a valid vault name.'); // a long one would fill the storage
  if (!memory.known(origins.get(name) ?? '')) {
    const list = listed ? null : await listVaults();
    const said = listed ?? list.vaults.find((v) => v.name === name);
    if (!said && list.gap) throw new Error(list.gap);
    if (!said?.vkeys) throw new Error(said?.notWritable ?? `The vault "${name}" does not exist, or your access token does not give access to it.`);
    const origin = said.vkeys[0].split('+')[0];
    if (!memory.known(origin)) memory.trust(said.vkeys[0]);
    origins.set(name, origin);
  }
  const vault = new Vault(name, origins.get(name));
  await vault.update();
  if (given.get(vault.origin) && !names.get(vault.origin)) {
    const genesis = await vault.record(0).catch((error) => {
      if (!(error instanceof ApiError)) throw error;
      vault.isPartial = error.code === 'permission_denied';
    });
    if (genesis) names.set(vault.origin, genesis.record.name);
  }
  vault.watch(listed ? null : $('verdict'));
  return vault;
}

class Vault {
  /** @type {string} */ name;
  isPartial = false; // the viewer's grant does not cover the record that names the vault
  #verdict;
  #erasedKeys = new ErasedKeys();
  #values = new Map(); // of SQL and of retention facts, by the ids of their stored bytes

  constructor(name, origin) {
    Object.assign(this, { name, origin, head: null });
  }

  /** Keeps the verdict up to date in an element, if any, and takes the page back when another tab catches the log lying. */
  watch(verdict) {
    this.#verdict = verdict && this.showVerdict(verdict);
    addEventListener('storage', () => !document.body.classList.contains('alarmed') && memory.known(this.origin)?.alarm && location.reload());
  }

  /** Puts a warning in the place of the verdict, for good. */
  withdrawVerdict(...warning) {
    if (this.#verdict) fill(this.#verdict, warning).className = 'doubt';
    this.#verdict = null;
  }

  get size() { return this.head.size; }

  get #known() {
    const known = memory.known(this.origin);
    if (!known) throw new Error('This log was removed from the Trust page in another tab. Reload the page.');
    return known;
  }

  #cli(words) { return words && ['--vault', this.name, '--vkey', this.#known.vkey, ...words]; }
  #call(what, words, method, message, service, headers) { return call(what, this.#cli(words), method, { vault: this.name, ...message }, service, headers); }
  #get(what, words, route, path = '') { return ask(what, this.#cli(words), `/${route}/${encodeURIComponent(this.name)}${path}`); }

  #grown = async (sizes) => (await this.#call('Proof that the log has only grown', ['prove', '--consistency', sizes[0]], 'ProveConsistency', { oldSizes: sizes })).proofs ?? [];

  /** Fetches a file, opens it with the log's key, and holds its checkpoint against the memory. */
  async #proven(fetchFile, open, since = this.#known.checkpoint?.size ?? 0, again = true) {
    let file;
    try {
      const { alarm } = this.#known;
      if (alarm) throw new ProofError(alarm.code, alarm.message);
      file = String(await fetchFile());
      const result = await this.#withKey((vkey) => open(file, [vkey, ...witnesses.keys()]));
      await memory.accept(result.checkpoint, { since, prove: this.#grown });
      if (!this.head || result.checkpoint.size > this.size) {
        this.head = result.checkpoint;
        if (this.#verdict) this.showVerdict(this.#verdict);
      }
      return { ...result, file };
    } catch (error) {
      // The log's key may have changed between two answers.
      if (again && error.code === 'signature') return this.#proven(fetchFile, open, since, false);
      error.evidence = evidence(this.#known, file);
      throw error;
    }
  }

  /** If another key has signed, the server has to show that it has taken the place of the known one. */
  async #withKey(open) {
    try {
      return open(this.#known.vkey);
    } catch (error) {
      if (error.code !== 'signature' && error.code !== 'origin') throw error;
      const handover = await this.#get('Handover to the current signing key', null, 'log', '/handover').then(bytesOf, (failed) => Promise.reject(failed.code === 'unavailable' ? failed : error));
      await (error.code === 'origin' ? this.#crossOrigin(handover, error) : memory.follow(handover, this.#grown, newOrigins));
      return open(this.#known.vkey);
    }
  }

  /** Follows the log to a new origin only if the viewer has entered its key. The old checkpoint stays on the Trust page. */
  async #crossOrigin(handover, refusal) {
    const claim = claimedLoss(handover, this.origin);
    if (!claim) throw refusal;
    if (!given.get(claim.origin)) throw new Unverified(`The server says that the log continues under a new origin after a loss: ${describeLoss(claim.loss)}.`,
      "A forger can say the same, so do not rely on this log yet. To follow it, get the new verifier key from the log's operator, and enter it on the Trust page.");
    const vkey = await memory.follow(handover, this.#grown, newOrigins);
    const old = this.#known.checkpoint;
    if (old?.size <= claim.loss.size) {
      const { root, checkpoint } = verify((await this.#grown([old.size]))[0], [vkey], { subject: `size:${old.size}` });
      if (root !== old.root) throw new ProofError('fork', `The new origin has another history of the first ${old.size} records.`);
      await memory.accept(checkpoint, { prove: this.#grown });
    }
    origins.set(this.name, claim.origin);
    location.reload();
    await new Promise(() => {}); // nothing more may be shown under the old origin
  }

  #prove(what, words, subject) {
    return this.#proven(async () => (await this.#call(what, ['prove', ...words], 'Prove', { subject })).proof, (file, vkeys) => verify(file, vkeys, { subject }));
  }

  showVerdict(element) {
    const own = given.get(this.origin);
    const name = names.get(this.origin);
    const which = name !== this.name && (name ? [' However, this log belongs to the vault ', foreign(name), `, not to ${this.name}.`] : ` ${this.isPartial ? partial : ''}That this log belongs to the vault ${this.name} is unverified.`);
    const unused = given.keys().filter((origin) => !memory.known(origin)?.checkpoint);
    element.className = own && !which ? 'good' : 'doubt';
    return fill(element, '✓ Verified in this browser: the log of ', foreign(this.origin), ', ',
      own ? ['using the verifier key that you entered.', which] : ['using the verifier key that the server supplied on your first visit. ', link('trust', {}, 'Compare it with your own copy'), '.'],
      !own && unused.length > 0 && [' You entered no verifier key for this log, only for: ', foreign(unused.join(', '))]);
  }

  /** Comes to the newest checkpoint. */
  update() { return this.#prove('Newest checkpoint', ['--consistency', 1], 'size:1'); }

  rootAt(size) { return this.#prove('Earlier root hash', ['--consistency', size], `size:${size}`); }
  record(seq) { return this.#prove('Record', ['--record', seq], `record:${seq}`); }
  op(seq, op) { return this.#prove('Operation', ['--record', seq, '--op', op], `op:${JSON.stringify({ seq, op })}`); }

  /** How many keys have a prefix. Without `space` they are the users' keys. */
  count(prefix, at, space) {
    const subject = subjects.count({ space, prefix, at });
    return space ? this.#proveSystem('Number of SQL rows', subject) : this.#prove('Number of keys', ['--count', formatKey(prefix), ...atFlag(at)], subject);
  }

  /** The checkpoint that readers of the log get, with its cosignatures. It may be a little behind. */
  async published() {
    const fetchFile = async () => (await this.#get('Published checkpoint', ['checkpoint', '--cosigned'], 'log', '/checkpoint')).text();
    return (await this.#proven(fetchFile, (note, vkeys) => ({ checkpoint: openCheckpoint(note, vkeys) }), 0)).checkpoint;
  }

  /** A key now, or right after a record. */
  key(key, at) {
    if (!at) return this.#prove('Current version of a key', [formatKey(key)], subjects.key(key));
    return this.#prove('Earlier version of a key', [formatKey(key), ...atFlag(at)], subjects.past(key, { at }));
  }

  /** The key in space 00 that declares a stream of events. */
  declaration(key) { return this.#proveSystem('Declaration of a stream', subjects.key(key, { space: '00' })); }

  /** A range of keys, as `subjects.list` takes it. With `values`, those of SQL are kept for sqlValue. */
  list(range, values = false) {
    const { space, prefix, from, to, limit, at } = range;
    if (space) return values ? this.#proveWithValues('SQL rows or definitions', subjects.list(range)) : this.#proveSystem('List of SQL rows', subjects.list(range));
    if (to) return this.#proveSystem('List of keys', subjects.list(range));
    const words = ['--list', formatKey(prefix), '--limit', limit, ...(from ? ['--from', formatKey(from)] : []), ...atFlag(at)];
    return this.#prove('List of keys', words, subjects.list(range));
  }

  /**
   * The versions of a key as of a record, the newest first, each with its `record`. They are fetched in pages as they are used,
   * because a server may record each request. With `values`, a version has its `bytes` if they came with the page.
   */
  async *versions(key, at, values = false) {
    for (let last; last?.n !== 1; ) {
      const page = await this.#historyPage(key, last ? last.seq - 1 : at, values, last);
      if (page.length === 0) return;
      yield* page;
      last = page.at(-1);
    }
  }

  async #historyPage(key, at, values, previous) {
    let said;
    const fetchFile = async () => {
      const words = ['prove', '--history', formatKey(key), ...atFlag(at)];
      said = await this.#call('Versions of a key', words, 'Prove', { subject: subjects.history(key, { at }), values }, undefined, { 'Graven-Limit': pageLength });
      return said.proof;
    };
    const { page } = await this.#proven(fetchFile, (file, vkeys) => {
      const newest = verify(file, vkeys, { subject: subjects.past(key, { at }) });
      const ops = [said.versions ?? []].flat().map((op) => verify(String(op), vkeys));
      return { checkpoint: newest.checkpoint, page: historyPage(newest, file, ops, previous) };
    });
    const sent = new Map([said.values ?? []].flat().map(fromBase64).map((bytes) => [idOf(bytes), bytes]));
    return page.map((version) => ({ ...version, bytes: version.enc ? undefined : sent.get(version.value) }));
  }

  /** All records from one up to before another, at most 1,000. */
  async records(from, to) {
    let said;
    const fetchFile = async () => {
      said = await this.#call('Records', ['log', '--from', from, '-n', to - from], 'ListRecords', { from, limit: to - from, prove: true });
      return said.proof;
    };
    const { records } = await this.#proven(fetchFile, (file, vkeys) => {
      const { records: lines, edge = [] } = said;
      if (!Array.isArray(lines) || lines.length === 0 || lines.length > to - from) throw lie(`The server did not return records ${from} to ${to - 1}, although the log has signed them.`);
      const tree = new Tree(from, edge);
      for (const line of lines) tree.append(String(line));
      const { root, checkpoint } = verify(file, vkeys, { subject: `size:${tree.size}` });
      if (root !== tree.root()) throw lie(`Records ${from} to ${tree.size - 1} do not match what the log has signed.`);
      const parsed = lines.map((line) => parseRecord(String(line)));
      if (parsed.some((record, i) => record.seq !== from + i)) throw new ProofError('damaged', `One of records ${from} to ${tree.size - 1} has the wrong record number.`);
      return { checkpoint, records: parsed };
    });
    return from + records.length < to ? [...records, ...(await this.records(from + records.length, to))] : records;
  }

  /** Records of a rare kind, the newest first. Which they are the server says; of documents only which is the newest. */
  async *ofKind(kind) {
    let due; // the number of the next document
    const missing = () => lie(`The server omitted ${kind} document ${due}.`);
    for (let before = this.size, full = true; full; ) {
      const { records = [] } = await this.#call(`Records of kind ${kind}`, null, 'ListRecords', { kind, before, limit: 20 });
      for (const line of records) {
        const { record } = await this.record(parseRecord(String(line)).seq);
        if (record.kind !== kind || record.seq >= before) throw lie(`The server listed record ${record.seq} as the next record of kind ${kind}, but it is not.`);
        if (due && record.number !== due) throw missing();
        if (record.doc) due = record.number - 1;
        before = record.seq;
        yield record;
      }
      full = records.length === 20;
    }
    if (due) throw missing();
  }

  /** The last record that is not of a later time, by halves: times never go back. */
  async seqAt(time) {
    let [low, high] = [-1, this.size];
    while (high - low > 1) {
      const middle = Math.floor((low + high) / 2);
      if ((await this.record(middle)).record.time <= time) low = middle;
      else high = middle;
    }
    if (low < 0) throw new Error(`The log has no records at or before ${time}. Choose a later time.`);
    return low;
  }

  /** So many records, evenly spread from the first to the newest. */
  spread(count) {
    const seqs = new Set(Array.from({ length: count }, (_, i) => Math.round((i * (this.size - 1)) / (count - 1))));
    return Promise.all([...seqs].map(async (seq) => (await this.record(seq)).record));
  }

  /** The ops of a transaction, also of a wide one. */
  async ops(record) {
    return record.ops ?? wideOps(record, await bytesOf(await this.#get('Operations of a large transaction', ['show', record.seq], 'records', `/${record.seq}`)));
  }

  #getValue(key, seq) { return this.#get('Value', ['get', formatKey(key), '--at', seq], 'values', `?key=${Array.from(key, (b) => `%${hex(b)}`).join('')}&seq=${seq}`); }

  async saidValue({ key, seq }) { return bytesOf(await this.#getValue(key, seq)); }

  /** The bytes of a version, or with `op` of that op of record `seq`. Of an encrypted value they are the plaintext. */
  async value({ key, seq, op, value, size, type = '', enc }) {
    if (!key || !enc || !isShared(type)) return this.#download({ key, seq, op, value, size, enc });
    const answer = await this.saidValues(subjects.past(key), false).catch((error) => (error.erased ? {} : Promise.reject(error)));
    const lines = (await valuesIn(this, answer))({ value, size, type, enc });
    if (lines) return lines;
    await this.#download({ key, seq, op, value, size, enc }); // it fails if the whole batch is erased
    throw new Error(`The server has not sent the events of the shared batch in record ${seq}. It may lack a data key, or a proxy may drop the header Graven-Events-Version.`);
  }

  /**
   * Those among some data keys whose erasure is not proven, by these files or by earlier ones.
   * @param {string[]} dataKeys
   * @param {string[]} files
   */
  unprovenErasures(dataKeys, files) {
    return this.#erasedKeys.unproven(dataKeys, files, (file) => this.#proven(() => file, verify, 0, false));
  }

  /** Is `value`, but leaves the lines of a shared batch sealed. */
  async #download({ key, seq, op, value, size, enc }) {
    let answer;
    let bytes;
    if (op !== undefined) {
      answer = await this.#get('Value', ['get', '--record', seq, '--op', op], 'records', `/${seq}/${op}`);
    } else if (size <= 1 << 20 && !enc) { // by a way on which a key may also be ".."
      bytes = fromBase64((await this.#call('Value', ['get', formatKey(key), '--at', seq], 'Get', { key64: toBase64(key), at: { seq } })).value ?? '');
    } else {
      answer = await this.#getValue(key, seq);
    }
    bytes ??= await bytesOf(answer);
    // Without a length, a browser takes a broken connection for the end of the body.
    if (answer && !answer.headers.has('Content-Length') && bytes.length < (enc ? size - encryptionOverhead : size)) {
      throw new Error(`The download of the value in record ${seq} was cut off, so it was not verified. Try again.`);
    }
    if (enc) {
      const valueKey = answer.headers.get('Graven-Value-Key');
      if (!valueKey) throw new Error(`The value in record ${seq} is encrypted, but the server's answer has no key for it. A proxy must pass on the header Graven-Value-Key.`);
      await verifyPlaintext({ value, size, enc }, bytes, valueKey);
      return bytes;
    }
    if (bytes.length !== size || idOf(bytes) !== value) throw lie(`The server sent ${bytes.length} bytes that do not match the value in record ${seq}. Expected ${size} bytes with the hash ${value}.`);
    return bytes;
  }

  /** Proves a subject outside the users' key space, and keeps the values that come with the proof. */
  #proveWithValues(what, subject) {
    const sent = new Set();
    const keep = (id, bytes) => sent.add(id) && this.#values.set(id, bytes);
    const fetchFile = async () => {
      sent.clear();
      const { proof, values = [], decrypted = [] } = await this.#call(what, null, 'Prove', { subject, values: true });
      if (this.#values.size > 2000) this.#values.clear();
      for (const bytes of values.map(fromBase64)) if (bytes.length <= 1e6) keep(idOf(bytes), bytes);
      for (const { value = '', valueKey } of hasWebCrypto() ? decrypted : []) {
        const plaintext = fromBase64(value);
        if (plaintext.length <= 1e6) keep(idOf(await encrypt(plaintext, valueKey)), plaintext);
      }
      return proof;
    };
    return this.#proven(fetchFile, (file, vkeys) => {
      const result = verify(file, vkeys, { subject });
      // The values of a list may be newer than its commit. One that is missing is requested again by its key, and checked here.
      if (result.kind === 'past' && [...sent].some((id) => id !== result.version?.value)) throw lie('The server sent a value that does not match the proven hash.');
      return result;
    });
  }

  /** The version that a key of SQL had right after a record, or null if it had no value. */
  async sqlVersion(key, at) {
    const version = at > 0 && (await this.sqlPast(key, at));
    return version?.live ? version : null;
  }

  /** The same, but also a deletion. */
  async sqlPast(key, at) {
    return (await this.#proveWithValues('Version of an SQL row or definition', subjects.past(key, { space: '73', at }))).version;
  }

  /** The keys of SQL with a prefix, right after a record. */
  async sqlList(prefix, at) {
    const found = new Map();
    let page;
    do {
      const from = page && Uint8Array.of(...page.entries.at(-1).key, 0);
      page = await this.#proveWithValues('Definitions of SQL tables', subjects.list({ space: '73', prefix, from, limit: 200, at }));
      for (const entry of page.entries) found.set(toBase64(entry.key), entry);
    } while (page.more);
    // A list is proven as of a commit. The records between that commit and `at` say what has changed since.
    for (let first = page.commit.seq + 1; first <= at; first += 1000) {
      for (const record of await this.records(first, Math.min(first + 1000, at + 1))) {
        for (const op of record.kind === 'tx' ? await this.ops(record) : []) {
          if (op.space !== '73' || !textOf(op.key ?? new Uint8Array())?.startsWith(prefix)) continue;
          if (op.op === 'put') found.set(toBase64(op.key), { ...op, seq: record.seq });
          if (op.op === 'delete') found.delete(toBase64(op.key));
        }
      }
    }
    return [...found.values()];
  }

  /** The bytes of a version of a key of SQL, which has at most 1 MB. An encrypted one is null if it is erased, or cannot be verified here. */
  async sqlValue(version) {
    const { key, seq, value, enc } = version;
    if (!this.#values.has(value)) await this.sqlVersion(key, seq);
    if (!this.#values.has(value) && enc) return null;
    if (!this.#values.has(value)) throw new Error(`The server did not send the SQL value that record ${seq} wrote.`);
    return this.#values.get(value);
  }

  /** Whether the vault has any retention fact. */
  async hasRetention() {
    return (await this.countFacts('retention/')) > 0;
  }

  /** How many retention facts have a prefix. */
  async countFacts(prefix) {
    return (await this.#proveSystem('Number of retention facts', subjects.count({ space: '00', prefix }))).count;
  }

  #proveSystem(what, subject) {
    return this.#proven(async () => (await this.#call(what, null, 'Prove', { subject })).proof, (file, vkeys) => verify(file, vkeys, { subject }));
  }

  /** The version of a retention fact right after a record, by default the newest that is known; null if it had none. */
  async fact(key, at = this.size - 1) {
    // The plain proof of a key in this space is for administrators alone.
    return (await this.#proveSystem('Retention fact', subjects.past(key, { space: '00', at }))).version;
  }

  /** A page of the retention facts with a prefix. */
  facts(prefix, at, from) {
    return this.#proveWithValues(`List of ${prefix}`, subjects.list({ space: '00', prefix, from, limit: 100, at }));
  }

  /** The bytes of a version of a retention fact. */
  async factValue({ key, seq, value }) {
    if (!this.#values.has(value)) await this.#proveWithValues('Value of a retention fact', subjects.past(key, { space: '00', at: seq }));
    if (!this.#values.has(value)) throw new Error(`The server did not send the retention fact that record ${seq} wrote.`);
    return this.#values.get(value);
  }

  /**
   * The values of the keys of a subject, as many as one answer holds. With `compressed` they are gzip, which the server need not compress
   * again. A page cannot set Accept-Encoding, but a browser asks for no compression with Range, which a POST otherwise ignores.
   */
  async saidValues(subject, compressed) {
    const options = { more: { 'Graven-Events-Version': '4', ...(compressed && { Range: 'bytes=0-' }) }, binary: encode({ 1: this.name, 2: subject, 5: true }) };
    const answer = await bytesOf(await ask('Values of a list', null, '/graven.v1.LedgerService/Prove', asciiJSON({ vault: this.name, subject, values: true }), options));
    const decrypted = valuesOf(answer, 4).map((it) => ({ value: valuesOf(it, 1).at(-1) ?? new Uint8Array(), valueKey: textOf(valuesOf(it, 2).at(-1)) ?? '' }));
    return { values: valuesOf(answer, 3), decrypted, erasures: valuesOf(answer, 7).map((file) => textOf(file) ?? '') };
  }

  /** @returns {Promise<{ name: string, time?: string, subject?: string, list?: string, class?: string, last_arrival?: string }[]>} */
  async saidStreams() {
    const answer = await ifAllowed(ask('List of streams', ['--vault', this.name, 'events', 'list'], `/events/${this.name}`));
    return (await answer?.json())?.streams ?? [];
  }

  saidRetention() { return this.#call('State of retention', null, 'GetRetention', {}, 'RetentionService'); }
  /** How the newest versions of a key are kept: so many, of those before a record or of all. */
  async saidKept(key, limit, before = undefined) {
    const headers = { 'Graven-Limit': limit, ...(before && { 'Graven-Before': before }) };
    return (await this.#call('Retention of a key', ['retention', 'show', formatKey(key)], 'ShowRetention', { key64: toBase64(key) }, 'RetentionService', headers)).versions ?? [];
  }

  saidDiff(prefix, from, to, after, limit) {
    const message = { prefix64: toBase64(prefix), from: { seq: from }, to: { seq: to }, after64: after && toBase64(after), limit };
    return this.#call('Changed keys', ['diff', prefix.length > 0 ? formatKey(prefix) : null, '--from', from, '--to', to], 'Diff', message);
  }

  /** The first messages of a search for a value. */
  async saidFound(request, most) {
    const answer = await ask('Search', this.#cli(['find', request.value]), '/graven.v1.LedgerService/Find', asciiJSON({ vault: this.name, ...request }), { streamed: true });
    return firstMessages(answer, most);
  }

  /** The JSON text of the results of statements that run as one transaction. With an idempotency id, they write at most once. */
  async saidSQL(statements, id = '') {
    return (await ask('SQL', null, `/sql/${encodeURIComponent(this.name)}`, asciiJSON(statements.map((sql) => ({ sql }))), { once: true, more: id ? { 'Idempotency-Key': id } : {} })).text();
  }

  saidStatus() { return this.#call('Vault status', ['status'], 'GetStatus', {}); }
  async saidWitnesses() { return (await this.#get('Witness status', ['witnesses'], 'witnesses')).json(); }
}
