// Only calls that wait for the disk are asynchronous. For the others, a turn through Node's thread pool takes longer than the call.
import { createHash, randomUUID } from "node:crypto";
import { close, closeSync, existsSync, fsync, mkdirSync, openSync, readFileSync, readdirSync, renameSync, unlinkSync, writeFileSync } from "node:fs";
import { readdir } from "node:fs/promises";
import { homedir } from "node:os";
import { basename, dirname, isAbsolute, join, resolve } from "node:path";
import { promisify } from "node:util";
import { sameBytes } from "./bytes.js";
import type { Store } from "./store.js";

const isMissing = (error: unknown) => (error as { code?: string }).code === "ENOENT";

function remove(path: string): void {
  try {
    unlinkSync(path);
  } catch (error) {
    if (!isMissing(error)) throw error;
  }
}

async function create(path: string, bytes: Uint8Array | string, synced: boolean): Promise<void> {
  const file = openSync(path, "wx", 0o600);
  try {
    writeFileSync(file, bytes);
    if (synced) await promisify(fsync)(file);
  } finally {
    closeSync(file);
  }
}

async function syncFolder(path: string): Promise<void> {
  if (process.platform === "win32") return; // Windows cannot sync a folder
  const folder = openSync(path, "r");
  await promisify(fsync)(folder).finally(() => closeSync(folder));
}

async function makeFolder(path: string): Promise<void> {
  const first = mkdirSync(path, { recursive: true, mode: 0o700 });
  for (let made = path; first !== undefined && made.length >= first.length; made = dirname(made)) await syncFolder(dirname(made));
}

/** Renames at once. The promise ends when the replaced file is freed, for which a file system may wait for its disk. */
function renameOver(from: string, to: string): Promise<unknown> | undefined {
  if (process.platform === "win32" || !existsSync(to)) return void renameSync(from, to); // Windows cannot replace an open file
  const old = openSync(to, "r");
  try {
    renameSync(from, to);
  } catch (error) {
    closeSync(old);
    throw error;
  }
  return new Promise((resolve) => close(old, resolve));
}

/** Keeps the checkpoint in a file, in the format of the Go client. Any number of processes may share the file. */
export class FileStore implements Store {
  /** The absolute path of the checkpoint file. */
  readonly name: string;
  /** @internal Whether a new checkpoint waits for the disk. The other items always do. */
  synced = true;
  #freeing: Promise<unknown> | undefined;

  constructor(path: string) {
    this.name = resolve(path);
  }

  async read(suffix: string): Promise<Uint8Array | null> {
    try {
      return readFileSync(this.name + suffix);
    } catch (error) {
      if (isMissing(error)) return null;
      throw error;
    }
  }

  async probe(): Promise<void> {
    const path = `${this.name}.staged-${randomUUID()}`; // after a crash, the next swap removes it
    await makeFolder(dirname(path));
    await create(path, "\n", false).finally(() => remove(path));
  }

  // Node has no flock, and a lock file would outlive a crash. So a writer stages its file, removes the staged files of
  // all others, compares, and renames. Of two writers, the one that staged later either removes the other's file, whose
  // rename then fails, or reads the result of that rename. So they cannot both replace the same content.
  async swap(suffix: string, expected: Uint8Array | null, next: Uint8Array): Promise<boolean> {
    const path = this.name + suffix;
    const folder = dirname(path);
    const prefix = `${basename(path)}.staged-`;
    const own = prefix + randomUUID();
    const synced = this.synced || suffix !== "";
    let renamed = false;
    await Promise.all([makeFolder(folder), this.#freeing]);
    try {
      await create(join(folder, own), next, synced);
      const staged = readdirSync(folder).filter((name) => name.startsWith(prefix));
      if (!staged.includes(own)) return false;
      for (const name of staged) if (name !== own) remove(join(folder, name));
      if (!sameBytes(await this.read(suffix), expected)) return false;
      // A crash before the rename leaves the old item, and a staged file that the next writer removes.
      this.#freeing = renameOver(join(folder, own), path);
      renamed = true;
    } catch (error) {
      if (isMissing(error) && (error as { syscall?: string }).syscall === "rename") return false;
      throw error;
    } finally {
      if (!renamed) remove(join(folder, own));
    }
    if (synced) await syncFolder(folder);
    return true;
  }
}

/** The file in which the graven command keeps the checkpoint of the log with a key, at any address. */
export function defaultStore(logKey: string): Store {
  const configured = process.env.XDG_STATE_HOME ?? "";
  const home = join(isAbsolute(configured) ? configured : join(homedir(), ".local", "state"), "graven");
  const origin = logKey.split("+")[0].replace(/[^A-Za-z0-9-]+/g, "_").slice(0, 100);
  const hash = createHash("sha256").update(logKey).digest("hex").slice(0, 16);
  const below = async (folder: string) => (await readdir(folder).catch(() => [])).map((name) => join(folder, name));
  return Object.assign(new FileStore(join(home, "logs", `${origin}-${hash}`, "checkpoint")), {
    synced: false,
    async earlier() {
      const folders = (await Promise.all((await below(home)).map(below))).flat();
      return folders.map((folder) => new FileStore(join(folder, "checkpoint")));
    },
  });
}
