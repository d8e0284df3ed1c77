// The layout that time proofs and chains of custody share: a header, lines of a name and a value, and a checksum.
import { ProofError, Reader, base64, hash, hex, need } from '../bytes.js';
import { damage } from '../damage.js';

const NAME = / (proof|stamp|anchor|checkpoint|path|support|handover|link|value-key|record|record-key|sum)(?= )/g;
/** White space, no-break and invisible characters in UTF-8, and HTML line breaks. */
const SPACING = /[ \t\r\n]+|\xc2[\xa0\xad]|\xe2\x80[\x8b\xaf]|\xef\xbb\xbf|<br ?\/?>/g;

/** The last line of a file with this body. @param {string} body */
export const sumLine = (body) => `sum ${hex(hash(body).slice(0, 8))}\n`;

/** @type {(a: string, b: string) => number} */
function firstDifference(a, b) {
  let at = 0;
  while (at < a.length && a[at] === b[at]) at++;
  return at;
}

/**
 * Explains a wrong checksum as damage in transit: the file ends too early, or the checksum matches once its lines are
 * laid out again. Changed content has no such explanation. The file is refused either way.
 * @type {(raw: string, header: string) => Error | undefined}
 */
function inspectLayout(raw, header) {
  const unquoted = raw.replace(/=(\n|[0-9A-F]{2})/g, (_, code) => (code === '\n' ? '' : String.fromCharCode(parseInt(code, 16))));
  for (const text of [raw, unquoted]) {
    const fields = text.slice(`${header} 1`.length).replace(SPACING, ' ').replace(NAME, '\n$1\t').replaceAll(' ', '').replaceAll('\t', ' ');
    const end = fields.indexOf('\nsum ') + 1;
    const body = `${header} 1${fields.slice(0, end)}`;
    const [found, sum] = [fields.slice(end), sumLine(body).trimEnd()];
    if (found.startsWith(sum)) return damage('reformatted', raw, firstDifference(raw, `${body}${sum}\n`));
    if (text === raw && (end === 0 || sum.startsWith(found))) return damage('truncated', raw, raw.length - 1);
  }
}

export class Lines extends Reader {
  /**
   * Checks the header and the checksum, and leaves the lines between them to be read.
   * @param {string} raw
   * @param {string} header without its version
   */
  constructor(raw, header) {
    super(raw.slice(0, raw.lastIndexOf('\nsum ') + 1));
    const version = /^\S+ (\d+)\n/.exec(raw)?.[1] ?? '1';
    need(version === '1', 'version', `The file has the unknown version ${version.slice(0, 20)}. Use a newer version of Graven.`);
    if (!this.skip(`${header} 1\n`) || raw.slice(this.raw.length) !== sumLine(this.raw)) {
      throw inspectLayout(raw, header) ?? new ProofError('format', 'the checksum does not match: the file was changed or is incomplete');
    }
  }

  /** The value of the next line if it has the name, and otherwise ''. @type {(name: string) => string} */
  text(name) {
    if (!this.sees(`${name} `)) return '';
    const value = this.line(name);
    this.expect(value, `a value for "${name}"`);
    return value;
  }

  /** @type {(name: string) => string} */
  optional(name) {
    return base64(this.text(name));
  }

  /** @type {(name: string) => string} */
  required(name) {
    const value = this.optional(name);
    this.expect(value, `a line "${name}"`);
    return value;
  }
}
