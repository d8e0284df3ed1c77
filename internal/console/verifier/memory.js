// What was verified before, by origin. Tabs share the storage and have no lock on it, so no
// checkpoint is written over: each is an item of its own, a "head", which goes only when a longer
// one is stored and proven to extend it. Whoever stores a head then looks again for others.
import { ProofError, need, rawOf, show, textOf } from "./bytes.js";
import { LOG, openCheckpoint, parseKey } from "./note.js";
import { originOf, verify } from "./verify.js";

const MAX_SIZES = 16; // in one question to a server
const item = (...words) => ["graven1", ...words].join(" ");
const headItem = ({ origin, size, root }) => item("head", origin, size, root);
const same = (a, b) => headItem(a) === headItem(b);

export class Memory {
  #storage;

  constructor(storage) {
    this.#storage = storage;
  }

  known(origin) {
    const vkey = this.#get(item("key", origin));
    return vkey && { vkey, checkpoint: this.#heads(origin)[0] ?? null, alarm: this.#get(item("alarm", origin)) };
  }

  origins() {
    return this.#names("key").map((name) => name.split(" ")[2]).sort();
  }

  trust(vkey) {
    const { name, type, id } = parseKey(vkey);
    need(type === LOG, "format", `key ${id} is not the key of a log`);
    const known = this.known(name);
    need(!known || known.vkey === vkey, "signature", `${show(name)} has a different key: follow a handover, or forget the log`);
    if (!known) this.#set(item("key", name), vkey);
  }

  forget(origin) {
    for (const name of [item("key", origin), item("alarm", origin), ...this.#names("head", origin)]) this.#storage.removeItem(name);
  }

  async accept(checkpoint, { since, prove } = {}) {
    const { vkey, checkpoint: known } = this.#trusted(checkpoint.origin);
    const shown = openCheckpoint(checkpoint.note, [vkey]);
    since ??= known?.size;
    if (shown.size < since) this.#alarm("rollback", `the log had ${since} records, and now shows ${shown.size}`, known, shown);
    await this.#merge(shown, vkey, vkey, prove);
  }

  async follow(file, prove, newOrigins) {
    const { vkey } = this.#trusted(originOf(file));
    const { logKey, checkpoint } = verify(file, [vkey], { newOrigins });
    need(logKey, "subject", "the proof is not a handover");
    await this.#merge(checkpoint, vkey, logKey, prove);
    return logKey;
  }

  // Holds a checkpoint under `vkey` against all heads, and then against those that came meanwhile.
  async #merge(head, pinned, vkey, prove) {
    const { origin } = head;
    for (let round = 0; round < 2; round++) {
      const others = this.#heads(origin).filter((other) => !same(other, head));
      const covered = [head, ...others];
      while (others.length > 0) head = await this.#extend(head, others.splice(0, MAX_SIZES - 1), vkey, prove);
      need(Number.isSafeInteger(head.size), "version", "the log has more than 2^53-1 records");
      const now = this.#trusted(origin).vkey;
      need(now === pinned || now === vkey, "signature", "the key of the log has changed: try again");
      if (head.size > 0) this.#set(headItem(head), head);
      for (const old of covered) if (old.size < head.size) this.#storage.removeItem(headItem(old));
    }
    if (vkey !== pinned) this.#set(item("key", origin), vkey);
  }

  // Returns a checkpoint that is proven to extend all of these.
  async #extend(head, others, vkey, prove) {
    const fork = (known, shown, proof) => this.#alarm("fork", `the log has signed two histories of ${known.size} records`, known, shown, proof);
    for (const other of others) if (other.size === head.size && !same(other, head)) fork(other, head);
    const all = head.size > 0 ? [...others, head] : others;
    const files = await prove(all.map(({ size }) => size));
    need(files?.length === all.length, "proof", `expected ${all.length} proofs of consistency`);
    const [newest, ...rest] = all.map((known, i) => {
      const { root, checkpoint } = verify(files[i], [vkey], { subject: `size:${known.size}` });
      if (root !== known.root) fork(known, checkpoint, textOf(rawOf(files[i])));
      return checkpoint;
    });
    need(rest.every((other) => same(other, newest)), "proof", "the proofs of consistency have different checkpoints");
    return newest;
  }

  #trusted(origin) {
    const known = this.known(origin);
    need(known, "origin", `no key is trusted for the log ${show(origin)}`);
    need(!known.alarm, known.alarm?.code, known.alarm?.message);
    return known;
  }

  #alarm(code, message, known, shown, proof) {
    this.#trusted(shown.origin); // the first alarm stays
    const error = new ProofError(code, message);
    error.alarm = { code, message, known: known?.note ?? "", shown: shown.note, ...(proof && { proof }) };
    try {
      this.#set(item("alarm", shown.origin), error.alarm);
    } catch (cause) {
      error.cause = cause; // a full storage must not hide the alarm
    }
    throw error;
  }

  #heads(origin) {
    return this.#names("head", origin).flatMap((name) => this.#get(name) ?? []).sort((a, b) => b.size - a.size);
  }

  #names(...words) {
    const names = Array.from({ length: this.#storage.length }, (_, i) => this.#storage.key(i));
    return names.filter((name) => name?.startsWith(item(...words, "")));
  }

  #get(name) {
    return JSON.parse(this.#storage.getItem(name) ?? null);
  }

  #set(name, value) {
    this.#storage.setItem(name, JSON.stringify(value));
  }
}
