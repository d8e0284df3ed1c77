// Judges the attributes, flags and versions of ZIP entries by what unzip, 7-Zip, bsdtar and Python do with them (§31.12).
import { textOf } from '../bytes.js';
import { DOS_FOLDER, expect, isRegular } from './zipdirectory.js';
import { FLAG_UTF8, isAlwaysFolder, isFolder } from './zipnames.js';

/** @import { Entry, Extras } from './zipdirectory.js' */

export const [STORE, DEFLATE] = [0, 8];
const FLAG_ENCRYPTED = 1;
const FLAGS_OF_PKWARE = 3 << 5; // patched data and strong encryption
const SYSTEM_VMS = 2;
const DOS_LABEL = 0x08;
// Programs read a part of the attributes only if the entry comes from one of these systems.
const SYSTEMS_WITH_MODES = [3, 19]; // Unix and macOS
const SYSTEMS_WITH_FOLDERS = [0, 6, 11, 14]; // FAT, HPFS, NTFS and VFAT, in Info-ZIP's numbers
const SYSTEMS_WITH_LABELS = [0, 5, 6, 11]; // FAT, Atari, HPFS and NTFS

/** Reports whether programs make a regular file or a folder of the entry, as its name says. @param {Entry} entry */
function isPlain(entry) {
  const { attributes, system, size } = entry;
  if (isFolder(entry)) return isAlwaysFolder(entry) || size === 0;
  const special = !isRegular(attributes >>> 16) && SYSTEMS_WITH_MODES.includes(system);
  const folder = attributes & DOS_FOLDER && SYSTEMS_WITH_FOLDERS.includes(system);
  const label = attributes & DOS_LABEL && SYSTEMS_WITH_LABELS.includes(system);
  return !special && !folder && !label;
}

/** Reports whether extra fields give an entry another kind or no name. @type {(entry: Entry, extras: Extras) => boolean} */
export const isAlteredBy = (entry, { nameless, otherKind }) => nameless || (otherKind && !isAlwaysFolder(entry));

/** Refuses what programs would not all unpack as a plain file or folder of this name. @param {Entry} entry */
export function checkFeatures(entry) {
  const { flags, method } = entry;
  expect(!(flags & FLAG_ENCRYPTED) && [STORE, DEFLATE].includes(method), 'it has a password or an unusual compression');
  const oneName = (!(flags & FLAG_UTF8) && !entry.stale) || (entry.seconds.length === 0 && textOf(entry.raw) !== null);
  const oneSize = method !== STORE || entry.packed === entry.size || isAlwaysFolder(entry);
  expect(isPlain(entry) && !isAlteredBy(entry, entry) && oneName && oneSize && entry.disk === 0, `the entry ${entry.name} is malformed or of an unusual kind`);
}

/**
 * Names the programs that do not unpack an entry, although the others do.
 * @type {(entry: Entry, localFlags: number, local: Extras) => string}
 */
export function obstaclesOf({ needs, flags, raw }, localFlags, local) {
  const needsMore = (needs & 0xff) > (needs >> 8 === SYSTEM_VMS ? 42 : 46);
  const twoEncodings = (localFlags ^ flags) & FLAG_UTF8 && /[\x80-\xff]/.test(raw);
  return [needsMore && 'unzip', (flags & FLAGS_OF_PKWARE || twoEncodings) && 'Python', local.truncated && 'bsdtar'].filter(Boolean).join();
}

/** Requires that each program unpacks all files or none. A part could pass for the whole package. @param {Entry[]} entries */
export function checkObstacles(entries) {
  const files = entries.filter((entry) => !isFolder(entry));
  const other = files.find(({ obstacles }) => obstacles !== files[0].obstacles);
  expect(!other, `some programs would unpack only one of ${files[0]?.name} and ${other?.name}`);
}
