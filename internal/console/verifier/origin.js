// Logs that continue under a new origin after a loss; origin.d.ts describes these functions.
import { base64, bytesOf, need, orNull, rawOf } from "./bytes.js";
import { integer, object, parse, root, sized, string, where } from "./json.js";
import { Tree, include } from "./merkle.js";
import { isOrigin } from "./note.js";
import { readAuthority } from "./signed.js";
import { verify } from "./verify.js";

/** @import { Bytes, Predecessor } from "./index.js" */
/** @typedef {{ record: { seq: number }, doc: { predecessor?: Predecessor }, origin: string }} Reign */

const MAX_PREDECESSORS = 100;
const predecessor = object({ origin: where(string, isOrigin, "an origin"), size: integer, root, "lost?": object({ size: integer, root }), reason: sized(1, 1024) });

/** @param {{ keys: { roles: string[], vkey: string }[] }} doc */
const logKeyOf = (doc) => doc.keys.find((key) => key.roles.includes("log"))?.vkey ?? "";

export const newOrigins = {
  /** Version 2 of an authority is version 1 with one more member. @param {string} line */
  read(line) {
    if (!line.startsWith('{"v":2,')) return undefined;
    const at = line.indexOf(',"predecessor":');
    need(at > 0 && line.endsWith("}"), "format", "an authority of version 2 has no predecessor");
    const doc = /** @type {any} */ (readAuthority(`{"v":1,${line.slice(7, at)}}`));
    const loss = parse(predecessor, line.slice(at + 15, -1));
    need(!(loss.lost?.size <= loss.size), "format", "the lost checkpoint is not after the recovered one");
    return { ...doc, predecessor: loss, origin: logKeyOf(doc).split("+")[0] };
  },

  /** Requires that each statement names the tree before its record. @param {Reign[]} reigns @param {object} log */
  check(reigns, log) {
    /** @type {Predecessor[]} */
    const predecessors = [];
    for (const [i, { record, doc: { predecessor: loss }, origin }] of reigns.entries()) {
      if (!loss) continue;
      need(loss.origin === reigns[i - 1]?.origin && loss.size === record.seq, "format", `record ${record.seq} continues another log`);
      need(predecessors.push(loss) <= MAX_PREDECESSORS && predecessors.every((p) => p.origin !== origin), "format", "the log repeats an origin, or has too many");
      const edge = /** @type {any} */ (include(log, [record, ...reigns.map((reign) => reign.record)]));
      need(new Tree(record.seq, edge).root() === loss.root, "proof", `record ${record.seq} continues from another root`);
    }
    return predecessors.length > 0 && { predecessors };
  },

  /**
   * Verifies the handover in a signed proof, and reports whether there is one.
   * @param {import("./bytes.js").Reader} r @param {{ vkey: string }[]} keys @param {{ checkpoint: import("./index.js").Checkpoint }} log
   */
  signed(r, keys, { checkpoint }) {
    if (!r.sees("handover ")) return false;
    const file = base64(r.line("handover"));
    need(file.startsWith("graven-proof 1\nclaim handover\n"), "subject", "expected a handover");
    const shown = verify(bytesOf(file), keys.map((key) => key.vkey), /** @type {any} */ ({ newOrigins: this }));
    const same = /** @type {const} */ (["origin", "size", "root"]).every((name) => shown.checkpoint[name] === checkpoint[name]);
    need(same && shown.predecessors, "proof", "the handover does not lead to the proof's checkpoint");
    return true;
  },
};

/** @param {Predecessor} loss */
export function describeLoss({ origin, size, lost, reason }) {
  const which = lost ? `records ${size} to ${lost.size - 1}, and any later ones,` : "any later records";
  return `the first ${size} records of ${JSON.stringify(origin)} were recovered; ${which} are lost; reason: ${JSON.stringify(reason)}`;
}

/** @param {Bytes} handover @param {string} origin */
export function claimedLoss(handover, origin) {
  return orNull(() => {
    const line = rawOf(handover).split("\n").findLast((/** @type {string} */ text) => text.startsWith("document "))?.slice(9) ?? "";
    const shown = verify(handover, [logKeyOf(newOrigins.read(line) ?? readAuthority(line))], /** @type {any} */ ({ newOrigins }));
    const loss = shown.predecessors?.find((/** @type {Predecessor} */ p) => p.origin === origin);
    return loss ? { loss, origin: shown.checkpoint.origin } : null;
  });
}
