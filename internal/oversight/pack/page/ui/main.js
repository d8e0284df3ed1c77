// The page of an audit package. It lists what the folder next to it claims, until a chosen folder is verified. From
// then on it shows only that folder. A change of the key, the folder or the options withdraws the verdict.
import { showsTampering } from "../../../../console/verifier/check/errors.js";
import { verifyPackage } from "../../../../console/verifier/check/package.js";
import { readKeys } from "../../../../console/verifier/check/report.js";
import { verdictOf } from "../../../../console/verifier/check/verdict.js";
import { element, find, grouped, messageOf, visible } from "./dom.js";
import { droppedFolder, pickedFolder } from "../../../../console/verifier/ui/folders.js";
import { isLoader, serveScripts } from "./loader.js";
import { Records } from "./records.js";
import { showReport } from "./report.js";
import { claimedSource, verifiedSource } from "./sources.js";

/** @import { Folder, Options, Result, Source } from "../../../../console/verifier/check/types.js" */

const CLAIMS = "The report and the records below are not verified.";
const OWN_PAGE = "Not checked: this page itself. If it came with the package, confirm the verdict in your own Graven console or with graven verify.";
const [keyInput, folderInput, unsignedInput] = ["key", "folder", "unsigned"].map((id) => find(id, HTMLInputElement));
const [chooseButton, startButton, stopButton] = ["choose", "start", "stop"].map((id) => find(id, HTMLButtonElement));
const records = new Records();

/** @type {{ source: Source | null, why?: string }} what is next to the page */
let claimed = { source: null };
/** @type {{ name: string, folder: Folder } | undefined} */
let chosen;
/** @type {AbortController | undefined} */
let running;
let showsVerified = false;

/**
 * @param {"unverified" | "running" | "inconclusive" | "failed" | "verified" | "partial"} state
 * @param {string} headline
 * @param {string[]} sentences
 */
function announce(state, headline, ...sentences) {
  document.body.dataset.state = state;
  find("headline", HTMLElement).textContent = headline;
  find("detail", HTMLElement).replaceChildren(...sentences.flatMap((sentence) => [element("p", visible(sentence)), " "]));
  for (const mark of document.querySelectorAll(".mark")) mark.textContent = showsVerified ? "verified" : "not verified";
  for (const id of ["limits", "checks"]) find(id, HTMLElement).hidden = !showsVerified;
  if (document.activeElement === stopButton) startButton.focus();
  find("running", HTMLElement).hidden = stopButton.hidden = state !== "running";
}

function showClaims() {
  showReport(claimed.source);
  records.show(claimed.source, claimed.why);
}

/** Stops a verification, and withdraws the verdict of an earlier one. */
function reset(detail = CLAIMS) {
  running?.abort();
  if (showsVerified) showClaims();
  showsVerified = false;
  announce("unverified", "Not verified", detail);
}

/**
 * @param {{ name: string, folder: Folder }} verified
 * @param {Result} result
 */
function showResult({ name, folder }, result) {
  const [source, { report, signed }] = [verifiedSource(folder, result), result];
  showsVerified = true;
  showReport(source, result);
  records.show(source);
  const { sentences, caveats } = verdictOf(result, { basis: "the verifier key that you entered", hidesFiles: folder.hidesFiles });
  for (const [id, list] of Object.entries({ caveats: [...caveats, OWN_PAGE], proven: result.proven, unchecked: result.unchecked })) {
    find(id, HTMLElement).replaceChildren(...list.map((sentence) => element("li", visible(sentence))));
  }
  const limits = [!signed && "the report is not signed", !report.complete && "not proven complete", folder.hidesFiles && "hidden files were not checked"].filter(Boolean).join(", and ");
  const other = claimed.source?.report.summary === report.summary ? "" : " This is not the package next to this page.";
  find("source", HTMLElement).textContent = visible(`The verdict and the records below are about the folder ${JSON.stringify(name)}.${other}`);
  if (limits) announce("partial", `Verified, but ${limits}`, ...sentences);
  else announce("verified", "Verified as genuine", ...sentences);
}

/**
 * @param {AbortSignal} signal
 * @returns {Options["progress"]}
 */
function progressUntil(signal) {
  let shown = -Infinity;
  return ({ files, bytes, share }) => {
    signal.throwIfAborted();
    if (performance.now() - shown < 100) return;
    shown = performance.now();
    find("progress", HTMLProgressElement).value = share;
    find("done", HTMLElement).textContent = `${grouped(files)} files, ${grouped(Math.round(bytes / 1e6))} MB`;
  };
}

async function verify() {
  const target = chosen;
  let keys;
  try {
    keys = readKeys(keyInput.value);
  } catch (error) {
    keyInput.focus();
    return reset(keyInput.value ? `The key cannot be used: ${messageOf(error)}. Copy the whole line again.` : "Enter the log's verifier key, and press Verify.");
  }
  if (!target) {
    chooseButton.focus();
    return reset("Choose the package's folder, or drop it on this page.");
  }
  reset();
  const { signal } = (running = new AbortController());
  announce("running", "Verifying", CLAIMS);
  try {
    const result = await verifyPackage(target.folder, keys, { allowUnsigned: unsignedInput.checked, progress: progressUntil(signal) });
    if (!signal.aborted) showResult(target, result);
  } catch (error) {
    if (signal.aborted) return;
    const detail = `In the folder ${JSON.stringify(target.name)}: ${messageOf(error).replace(/\.$/, "")}.`;
    if (showsTampering(error)) announce("failed", "Verification failed", "This package was changed or damaged. Do not rely on it, and ask the sender for a new one.", detail, CLAIMS);
    else announce("inconclusive", "The package could not be verified", `${detail} Do not rely on it until this page has verified it. ${CLAIMS}`);
  }
  if (!signal.aborted) find("verdict", HTMLElement).scrollIntoView({ block: "nearest" });
}

/**
 * @param {string} name
 * @param {Folder} folder
 */
function choose(name, folder) {
  chosen = { name, folder };
  find("chosen", HTMLElement).textContent = visible(`Chosen: ${name}`);
  return verify();
}

function listen() {
  chooseButton.onclick = () => folderInput.click();
  folderInput.onchange = () => {
    const files = /** @type {FileList} */ (folderInput.files);
    choose(files[0]?.webkitRelativePath.split("/")[0] ?? "", pickedFolder(files));
    folderInput.value = ""; // so that the same folder can be chosen again after its files have changed
  };
  document.ondragover = (event) => {
    if (event.dataTransfer?.types.includes("Files")) event.preventDefault();
  };
  document.ondrop = async (event) => {
    if (!event.dataTransfer?.types.includes("Files")) return;
    event.preventDefault();
    const [item] = /** @type {Iterable<{ getAsFileSystemHandle?(): Promise<FileSystemHandle | null> }>} */ (event.dataTransfer.items);
    const handle = await item.getAsFileSystemHandle?.().catch(() => null);
    if (handle?.kind === "directory") return choose(handle.name, droppedFolder(/** @type {FileSystemDirectoryHandle} */ (handle)));
    reset(handle ? "Drop the package's folder, not a file." : "This browser cannot read the dropped folder. Choose it with the button.");
  };
  window.onbeforeprint = () => document.querySelectorAll("details").forEach((details) => (details.open = true));
  keyInput.oninput = unsignedInput.onchange = () => reset();
  stopButton.onclick = () => reset(`The verification was stopped. ${CLAIMS}`);
  find("verify", HTMLFormElement).onsubmit = (event) => {
    event.preventDefault();
    verify();
  };
}

async function start() {
  listen();
  try {
    claimed = { source: await claimedSource() };
  } catch (error) {
    claimed = { source: null, why: `No records are listed: ${messageOf(error)}. Verify a folder to see its records.` };
  }
  if (!showsVerified) showClaims();
}

if (isLoader()) serveScripts();
else start();
