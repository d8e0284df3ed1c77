// The versions of a key, in pages.
import { showKey } from "./bytes.js";
import { NotFoundError, checked } from "./errors.js";
import type { When } from "./input.js";
import type { Asking, Session } from "./session.js";
import { type RecordedVersion, type Result, type StoredVersion, bytesOf, historyPage, subjects } from "./verifier.js";
import { type Deletion, type Version, versionOf } from "./version.js";

/** The most versions that a server sends in one answer. */
const MAX_PAGE = 1000;

/** Returns the newest `limit` versions. */
export async function history(session: Session, key: string, when: When, asking: Asking, limit = Infinity): Promise<(Version | Deletion)[]> {
  const versions: StoredVersion[] = [];
  let last: RecordedVersion | undefined;
  while (versions.length < limit && last?.n !== 1) {
    const subject = subjects.history(bytesOf(key), last ? { at: last.seq - 1 } : when);
    const pageLength = Math.min(limit - versions.length, MAX_PAGE);
    const { result, file, answer } = await session.prove(subject, { ...asking, pageLength });
    if (result.kind === "history") { // the whole history in one proof says the same as its pages
      const rest = [...versions, ...result.versions];
      if (rest.length === 0) throw new NotFoundError(showKey(key), file, null);
      return rest.slice(0, limit).map(versionOf);
    }
    const ops: Result[] = [];
    for (const op of answer.texts("versions")) ops.push(await session.trust.verify(op, 0, asking.signal));
    const page = checked(() => historyPage(result, file, ops, last));
    if (page.length === 0) throw new NotFoundError(showKey(key), file, null);
    for (const version of page) versions.push(version);
    last = page.at(-1);
  }
  return versions.slice(0, limit).map(versionOf);
}
