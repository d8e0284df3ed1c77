// The names of a package's files (§31.1, §31.6, §31.11).
import { bytesOf, rawOf } from "../bytes.js";

const EXTENSIONS = "bin|docx|gif|gz|jpeg|jpg|json|mp3|mp4|odp|ods|odt|pdf|png|pptx|tif|tiff|txt|wav|webp|xlsx|zip";
const SAFE_EXTENSION = new RegExp(`\\.(${EXTENSIONS})$`);
const ACTIVE_EXTENSIONS = new Set(`
  accda accdb accde accdr action ade adp ahk apk app appimage appx asp aspx au3 bas bash bat chm cjs cmd com command cpl
  crx csh deb desktop diagcab dll dmg drv exe fileloc flatpak fxp gadget grp hlp hta htc htm html img inetloc inf ins iqy
  iso isp its jar jnlp js jse ksh lnk lua mad maf mag mam maq mar mas mat mau mav maw mda mdb mde mdt mdw mdz mht mhtml
  mjs mpkg msc msh msh1 msh1xml msh2 msh2xml mshxml msi msix msp mst msu ocx ops pcd php pif pkg pl plg ppa ppam prf prg
  ps1 ps1xml ps2 ps2xml psc1 psc2 psd1 psm1 py pyc pyo pyw pyz pyzw rb rdp reg rpm run scf scpt scr sct sh shb shs shtm
  shtml slk snap svg svgz swf sys tcl tcsh terminal theme tool url vb vbe vbp vbs vhd vhdx vsmacros vsto vsw webloc
  website wll workflow ws wsb wsc wsf wsh xbap xht xhtm xhtml xla xlam xll xnk xpi xsl xslt zsh`.split(/\s+/));

/** The characters beyond ASCII that a stem keeps from version 4 on. */
const KEPT = String.raw`\u00aa\u00b5\u00ba\u00c0-\u00d6\u00d8-\u00f6\u00f8-\u01bf\u01c4-\u02af\u0300-\u034e\u0386\u0388-\u0587\u05d0-\u05f2\u0620-\u0669\u066e-\u06d3` +
  String.raw`\u06d5\u06ee-\u06ff\u0710-\u07f5\u0900-\u115e\u1161-\u167f\u1780-\u17b3\u17b6-\u17e9\u1820-\u18aa\u1c90-\u1cbf\u1e00-\u1fbc\u1fc2-\u1fec\u1ff2-\u1ffc` +
  String.raw`\u2d00-\u2dde\u3005-\u3007\u3041-\u3163\u3400-\u9fff\ua000-\ua48c\uac00-\ud7a3\ufa0e-\ufa2d\uff10-\uff19\uff21-\uff3a\uff41-\uff5a\uff66-\uff9f\u{20000}-\u{323af}`;
/* eslint-disable no-misleading-character-class -- the ranges are meant to match combining marks one by one */
const GAPS = new RegExp(`[^A-Za-z0-9${KEPT}]+`, "gu");
const NAME = new RegExp(
  String.raw`^(trail\.(csv|jsonl)|(omitted|matches|possible)\.jsonl|report\.txt|tables/\d[\w.${KEPT}-]*\.csv|stored/\d+/[\d-]+\.(bin|key)|evidence/\d+/[\d-]+\.ers|files/\d+/\d[\w.${KEPT}-]*\.\w+)$`, "u",
);
/* eslint-enable no-misleading-character-class */

/**
 * Reports whether a name has the form of a value's file, a table or the trail. No such name has a scheme or leaves the folder.
 * @param {string} name
 */
export const isName = (name) => NAME.test(name);

/**
 * Reports whether the page may link to a name. A browser runs no such file, whereas it may run XML or guess an unknown type.
 * @param {string} name
 */
export const isLinkable = (name) => isName(name) && (!name.startsWith("files/") || SAFE_EXTENSION.test(name));

/** @param {number} number */
export const padded = (number) => String(number).padStart(6, "0");

/** @param {number} part */
export const pageFile = (part) => `pages/${padded(part)}.js`;

/** @type {(version: number, raw: string) => string} */
function stemOf(version, raw) {
  const end = new TextDecoder().decode(bytesOf(raw.slice(-64)));
  return end.replace(version > 3 ? GAPS : /[^A-Za-z0-9]+/g, (run, at) => {
    if (at === 0 || at + run.length === end.length) return "";
    return run === "." || run === "-" ? run : "_";
  });
}

/**
 * @param {number} version of the format
 * @param {number} number
 * @param {string} name
 */
export const tableFile = (version, number, name) => `tables/${[number, stemOf(version, rawOf(name))].filter((word) => word !== "").join("-")}.csv`;

/**
 * Returns the extension of a label with its dot, if version 4 lets the file keep it.
 * @param {string} label
 */
function ownExtension(label) {
  const extension = /\.(?!\d+$)[A-Za-z\d]{1,8}$/.exec(label)?.[0].toLowerCase();
  return extension && !ACTIVE_EXTENSIONS.has(extension.slice(1)) ? extension : undefined;
}

/**
 * Returns the name of a value's file. What the writer may choose is taken from its claim.
 * @param {number} version of the format
 * @param {string} place such as "000001/12-0"
 * @param {string} label the raw name of the table, or the key
 * @param {string} claimed
 */
export function valueFile(version, place, label, claimed) {
  const own = version > 3 ? ownExtension(label) : undefined;
  const extension = own && claimed.endsWith(own) ? own : (SAFE_EXTENSION.exec(claimed)?.[0] ?? ".bin");
  const nameIn = (/** @type {number} */ rules) => {
    const whole = stemOf(rules, label);
    const end = whole.slice(-extension.length);
    const repeats = (rules > 3 ? end.replace(/[A-Z]/g, (letter) => letter.toLowerCase()) : end) === extension;
    const stem = repeats ? whole.slice(0, -extension.length) : whole;
    return `files/${place}${stem && "-"}${stem}${extension}`;
  };
  return claimed === nameIn(3) ? claimed : nameIn(version);
}
