// Files that the viewer saves.
import { h, textOf } from './show.js';

const longestName = 120; // characters; Windows allows 260 for a whole path

const extensions = new Map(Object.entries({
  'application/gzip': 'gz', 'application/json': 'json', 'application/msword': 'doc', 'application/pdf': 'pdf', 'application/rtf': 'rtf', 'application/vnd.ms-excel': 'xls',
  'application/vnd.oasis.opendocument.presentation': 'odp', 'application/vnd.oasis.opendocument.spreadsheet': 'ods', 'application/vnd.oasis.opendocument.text': 'odt',
  'application/vnd.openxmlformats-officedocument.presentationml.presentation': 'pptx', 'application/vnd.openxmlformats-officedocument.spreadsheetml.sheet': 'xlsx',
  'application/vnd.openxmlformats-officedocument.wordprocessingml.document': 'docx', 'application/xml': 'xml', 'application/zip': 'zip', 'audio/mpeg': 'mp3', 'audio/wav': 'wav',
  'image/gif': 'gif', 'image/jpeg': 'jpg', 'image/png': 'png', 'image/svg+xml': 'svg', 'image/tiff': 'tif', 'image/webp': 'webp', 'message/rfc822': 'eml',
  'text/csv': 'csv', 'text/html': 'html', 'text/markdown': 'md', 'text/xml': 'xml', 'video/mp4': 'mp4',
}));

/**
 * The last part of a key as a name that Windows accepts, without the characters that could disguise an extension.
 * @param {Uint8Array} key
 */
export function baseName(key) {
  const last = textOf(key)?.split('/').findLast(Boolean) ?? '';
  const name = last.replace(/[\p{C}\p{Default_Ignorable_Code_Point}<>:"\\|?*]/gu, '_').replace(/\s+/g, ' ').replace(/^[. ]+|[. ]+$/g, '');
  return Array.from(name).slice(-longestName).join('').replace(/^(?=(con|prn|aux|nul|com\d|lpt\d)(\.|$))/i, '_');
}

/**
 * The name under which a value is saved: that of its key. If that has no extension, it gets the one of its media type.
 * @param {{ key?: Uint8Array, space?: string, seq: number }} version @param {string} type
 */
export function fileName({ key, space, seq }, type) {
  const name = (key && !space && baseName(key)) || `record-${seq}`;
  if (/\.(?=\d*[a-z])[a-z\d]{1,8}$/i.test(name)) return name;
  const bare = type.split(';')[0].trim().toLowerCase();
  return `${name}.${extensions.get(bare) ?? (bare.startsWith('text/') ? 'txt' : 'bin')}`;
}

/**
 * Saves a file. Its extension gives its type: a blob with the type of HTML or SVG could be opened in the console's origin.
 * @param {string} name @param {BlobPart[]} parts
 */
export function save(name, parts) {
  const href = URL.createObjectURL(new Blob(parts, { type: 'application/octet-stream' }));
  h('a', { href, download: name }).click();
  setTimeout(() => URL.revokeObjectURL(href), 60_000);
}
