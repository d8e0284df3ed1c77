// Where the listed records come from: the scripts next to the page, or a folder that was verified.
import { Reader, idOf, rawOf } from "../../../../console/verifier/bytes.js";
import { isLinkable, pageFile } from "../../../../console/verifier/check/names.js";
import { readSummary } from "../../../../console/verifier/check/report.js";
import { withOriginalNames } from "../../../../console/verifier/check/spelling.js";
import { element, foreign, messageOf } from "./dom.js";
import { openLoader } from "./loader.js";

/** @import { Folder, Original, Result, Source } from "../../../../console/verifier/check/types.js" */

/** Media types that a browser never runs under the page's origin. Any other is saved as plain bytes, under its own name. */
const PASSIVE = /^(text\/(plain|csv)|application\/(pdf|json|zip|gzip|msword|vnd\.(openxmlformats-officedocument|oasis\.opendocument)\.[\w.]+)|(image|audio|video)\/\w+)(; ?charset=[\w-]+)?$/;

/**
 * Returns what the folder of this page claims.
 * @returns {Promise<Source>}
 */
export async function claimedSource() {
  const load = await openLoader();
  const [summary, counts] = await load("pages/index.js");
  if (!counts.every((/** @type {number} */ count) => Number.isSafeInteger(count) && count >= 0)) throw new Error("pages/index.js is damaged");
  return {
    report: readSummary(new Reader(rawOf(summary))),
    counts,
    part: async (number) => (await load(pageFile(number)))[1],
    link: (name, text) => (isLinkable(name) ? Object.assign(element("a", foreign(text)), { href: name, target: "_blank" }) : foreign(text)),
  };
}

/**
 * @param {Folder} folder
 * @param {string} name
 * @param {Original} [original]
 */
async function save(folder, name, original) {
  const file = await folder.file(name);
  if (!file) throw new Error("the file is gone");
  const type = original && PASSIVE.test(original.type) ? original.type : "application/octet-stream";
  const href = URL.createObjectURL(file.slice(0, file.size, type));
  Object.assign(element("a"), { href, download: original?.name ?? name.slice(name.lastIndexOf("/") + 1) }).click();
  setTimeout(() => URL.revokeObjectURL(href), 60_000);
}

/**
 * Returns the records of a verified folder. That need not be the folder of this page, so its scripts are read as
 * data, and its files are saved instead of linked.
 * @param {Folder} folder
 * @param {Result} result
 * @returns {Source}
 */
export function verifiedSource(folder, { report, pages }) {
  const named = withOriginalNames(folder, () => {}); // the verification has reported a converted name
  return {
    report,
    counts: pages.map(({ entries }) => entries),
    async part(number) {
      const file = await folder.file(pageFile(number));
      const bytes = new Uint8Array((await file?.arrayBuffer().catch(() => undefined)) ?? new ArrayBuffer(0));
      if (idOf(bytes) !== `sha256:${pages[number - 1].sum}`) throw new Error(`${pageFile(number)} has changed since it was verified; verify the folder again`);
      return new TextDecoder().decode(bytes).split("\n").slice(1, -2).map((line) => JSON.parse(line.slice(0, -1)));
    },
    link(name, text, original) {
      const button = Object.assign(element("button", foreign(text)), { type: "button", className: "link", title: `Save a copy of ${name}` });
      button.onclick = () => save(named, name, original).catch((error) => button.replaceWith(`${name}: ${messageOf(error)}`));
      return button;
    },
  };
}
