// The names of a package's files (§31.1, §31.6).
import { rawOf } from "../bytes.js";

const EXTENSIONS = "bin|docx|gif|gz|jpeg|jpg|json|mp3|mp4|odp|ods|odt|pdf|png|pptx|tif|tiff|txt|wav|webp|xlsx|zip";
const SAFE_EXTENSION = new RegExp(`\\.(${EXTENSIONS})$`);
const LINKABLE = new RegExp(
  String.raw`^(trail\.(csv|jsonl)|(omitted|matches)\.jsonl|report\.txt|tables/\d[\w.-]*\.csv|stored/\d+/[\d-]+\.bin|evidence/\d+/[\d-]+\.ers|files/\d+/\d[\w.-]*\.(${EXTENSIONS}))$`,
);

/**
 * Reports whether the page may link to a name. No such name has a scheme, leaves the folder, or is run by a browser.
 * @param {string} name
 */
export const isLinkable = (name) => LINKABLE.test(name);

/** @param {number} number */
export const padded = (number) => String(number).padStart(6, "0");

/** @param {number} part */
export const pageFile = (part) => `pages/${padded(part)}.js`;

/** @param {string} raw */
const stemOf = (raw) =>
  raw
    .slice(-64)
    .replace(/^[^A-Za-z0-9]+|[^A-Za-z0-9]+$/g, "")
    .replace(/[^A-Za-z0-9]+/g, (run) => (run === "." || run === "-" ? run : "_"));

/**
 * @param {number} number
 * @param {string} name
 */
export const tableFile = (number, name) => `tables/${[number, stemOf(rawOf(name))].filter((word) => word !== "").join("-")}.csv`;

/**
 * Returns the name of a value's file. The writer chooses the extension, so a safe one is taken from its claim.
 * @param {string} place such as "000001/12-0"
 * @param {string} label the raw name of the table, or the key
 * @param {string} claimed
 */
export function valueFile(place, label, claimed) {
  const extension = SAFE_EXTENSION.exec(claimed)?.[0] ?? ".bin";
  const whole = stemOf(label);
  const stem = whole.endsWith(extension) ? whole.slice(0, -extension.length) : whole;
  return `files/${place}${stem && "-"}${stem}${extension}`;
}
