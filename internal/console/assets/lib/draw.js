// Trees and charts, in SVG.
import { formatKey, h, number, scroll, svg, utc } from './show.js';

/** A path from a root down to a leaf. Each step has the side that it takes, and two lines about the subtree on the other. */
function path(label, root, steps, leaf) {
  const [width, wide, high, pitch] = [1000, 330, 36, 42];
  const box = (x, y, [first, second], kind = '') => [
    svg('rect', { x: x - wide / 2, y, width: wide, height: high, rx: 5, class: kind }),
    svg('text', { x, y: y + 15, 'text-anchor': 'middle' }, first),
    svg('text', { x, y: y + 29, 'text-anchor': 'middle', class: 'quiet' }, second),
  ];
  const stride = Math.min(14, 110 / (steps.length || 1));
  let [x, y] = [width / 2, 70];
  let way = `M${x} ${10 + high}V${y}`;
  const parts = steps.map(({ side, beside }) => {
    const turn = side === 'left' ? -1 : 1;
    const part = [svg('path', { d: `M${x} ${y}l${-turn * 50} ${high / 2}` }), box(x - turn * (50 + wide / 2), y, beside), svg('circle', { cx: x, cy: y, r: 4 })];
    way += `L${(x += turn * stride)} ${(y += pitch)}`;
    return part;
  });
  return scroll(label, svg('svg', { class: 'tree', width, height: y + high + 10, role: 'img', 'aria-label': `${label}: ${steps.length} steps from ${root[0]} to ${leaf[0]}` },
    svg('path', { d: way, class: 'way' }), box(width / 2, 10, root, 'way'), parts, box(x, y, leaf, 'way')));
}

/** The tile of C2SP tlog-tiles that holds the subtree of these records, in a log of a size. */
function tileOf(from, to, size) {
  const height = Math.log2(to - from);
  if (!Number.isInteger(height)) return 'right edge, not stored in a tile';
  const span = 256 ** Math.floor(height / 8);
  const index = Math.floor(from / span / 256);
  const width = Math.floor(size / span) - index * 256;
  const digits = String(index).padStart(3 * Math.ceil(String(index).length / 3), '0');
  return `tile/${Math.floor(height / 8)}/${digits.replace(/\d{3}(?!$)/g, 'x$&/')}${width < 256 ? `.p/${width}` : ''}`;
}

/** Of a proven record: RFC 6962, section 2.1.1. */
export function merklePath({ seq, leaf, path: hashes, checkpoint: { size, root } }) {
  const subtree = (from, to, hash) => [to - from > 1 ? `records ${number(from)} to ${number(to - 1)}` : `record ${number(from)}`, `${hash.slice(0, 8)}… ${tileOf(from, to, size)}`];
  let [from, to] = [0, size];
  const steps = hashes.toReversed().map((hash) => {
    const split = from + 2 ** ((to - from - 1).toString(2).length - 1);
    const step = seq < split ? { side: 'left', beside: subtree(split, to, hash) } : { side: 'right', beside: subtree(from, split, hash) };
    [from, to] = seq < split ? [from, split] : [split, to];
    return step;
  });
  return path('Merkle tree', [`signed root hash of ${number(size)} records`, root], steps, subtree(seq, seq + 1, leaf));
}

/** Of a key that is proven present or absent. The steps name other keys, which a viewer who is `limited` to a folder does not see. */
export function statePath({ key, version, steps, commit }, limited = false) {
  const name = (bytes) => `\u2066${formatKey(bytes).replace(/^(.{24}).+/su, '$1…')}\u2069`;
  const turns = steps.map(({ key: border, side, sibling }) => ({
    side,
    beside: limited ? [side === 'left' ? 'later keys' : 'earlier keys', `${sibling.hash.slice(0, 8)}…`] : [`${side === 'left' ? 'keys from' : 'keys before'} ${name(border)}`, `${sibling.hash.slice(0, 8)}… keys with a value: ${number(sibling.live)}`],
  }));
  return path('State tree', [`state root hash in record ${number(commit.seq)}`, commit.state], turns, [name(key), version ? `version ${version.n}` : 'absent: this would be its position']);
}

/** A line through points of [milliseconds, value]; `unit` writes a value. */
export function chart(points, unit) {
  if (points.length < 2) return h('p', { class: 'quiet' }, 'Waiting for more data.');
  const [left, right, top, bottom] = [110, 585, 34, 170];
  const [first, last] = [points[0][0], points.at(-1)[0]];
  const most = Math.max(...points.map(([, value]) => value)) || 1;
  const x = (when) => left + ((right - left) * (when - first)) / (last - first || 1);
  const y = (value) => bottom - ((bottom - top) * value) / most;
  const text = (at, up, anchor, words) => svg('text', { x: at, y: up, 'text-anchor': anchor, class: 'quiet' }, words);
  const newest = `latest: ${unit(points.at(-1)[1])}`;
  return svg('svg', { class: 'chart', viewBox: '0 0 600 200', role: 'img', 'aria-label': `From ${utc(first)} to ${utc(last)}; maximum ${unit(most)}; ${newest}` },
    [0, most / 2, most].map((value) => [svg('path', { d: `M${left} ${y(value)}H${right}` }), text(left - 8, y(value) + 4, 'end', unit(value))]),
    text(right, 20, 'end', newest), text(left, 190, 'start', utc(first)), text(right, 190, 'end', utc(last)),
    svg('path', { class: 'way', d: `M${points.map(([when, value]) => `${x(when)} ${y(value)}`).join('L')}` }));
}
