import { createHash, randomUUID } from "node:crypto";
import { mkdir, open, readFile, readdir, rename, rm, writeFile } from "node:fs/promises";
import { homedir } from "node:os";
import { basename, dirname, isAbsolute, join, resolve } from "node:path";
import { sameBytes } from "./bytes.js";
import type { Store } from "./store.js";

const isMissing = (error: unknown) => (error as { code?: string }).code === "ENOENT";

async function writeSynced(path: string, bytes: Uint8Array): Promise<void> {
  const file = await open(path, "wx", 0o600);
  try {
    await file.writeFile(bytes);
    await file.sync();
  } finally {
    await file.close();
  }
}

async function syncFolder(path: string): Promise<void> {
  if (process.platform === "win32") return; // Windows cannot sync a folder
  const folder = await open(path, "r");
  try {
    await folder.sync();
  } finally {
    await folder.close();
  }
}

async function makeFolder(path: string): Promise<void> {
  const first = await mkdir(path, { recursive: true, mode: 0o700 });
  for (let made = path; first !== undefined && made.length >= first.length; made = dirname(made)) await syncFolder(dirname(made));
}

/** Keeps the checkpoint in a file, in the format of the Go client. Any number of processes may share the file. */
export class FileStore implements Store {
  /** The absolute path of the checkpoint file. */
  readonly name: string;

  constructor(path: string) {
    this.name = resolve(path);
  }

  async read(suffix: string): Promise<Uint8Array | null> {
    try {
      return await readFile(this.name + suffix);
    } catch (error) {
      if (isMissing(error)) return null;
      throw error;
    }
  }

  async probe(): Promise<void> {
    const path = `${this.name}.staged-${randomUUID()}`; // after a crash, the next swap removes it
    await makeFolder(dirname(path));
    await writeFile(path, "\n", { flag: "wx", mode: 0o600 }).finally(() => rm(path, { force: true }));
  }

  // Node has no flock, and a lock file would outlive a crash. So a writer stages its file, removes the staged files of
  // all others, compares, and renames. Of two writers, the one that staged later either removes the other's file, whose
  // rename then fails, or reads the result of that rename. So they cannot both replace the same content.
  async swap(suffix: string, expected: Uint8Array | null, next: Uint8Array): Promise<boolean> {
    const path = this.name + suffix;
    const folder = dirname(path);
    const prefix = `${basename(path)}.staged-`;
    const own = prefix + randomUUID();
    await makeFolder(folder);
    try {
      await writeSynced(join(folder, own), next);
      const staged = (await readdir(folder)).filter((name) => name.startsWith(prefix));
      if (!staged.includes(own)) return false;
      for (const name of staged) if (name !== own) await rm(join(folder, name), { force: true });
      if (!sameBytes(await this.read(suffix), expected)) return false;
      // A crash before the rename leaves the old item, and a staged file that the next writer removes.
      await rename(join(folder, own), path);
    } catch (error) {
      if (isMissing(error) && (error as { syscall?: string }).syscall === "rename") return false;
      throw error;
    } finally {
      await rm(join(folder, own), { force: true });
    }
    await syncFolder(folder);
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
    async earlier() {
      const folders = (await Promise.all((await below(home)).map(below))).flat();
      return folders.map((folder) => new FileStore(join(folder, "checkpoint")));
    },
  });
}
