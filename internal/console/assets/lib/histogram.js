// How many things happened when.
import { number, svg, utc } from './show.js';

const widths = [[1, 'second'], [10, '10 seconds'], [60, 'minute'], [600, '10 minutes'], [3600, 'hour'], [21_600, '6 hours'], [86_400, 'day'], [604_800, 'week'], [2_592_000, '30 days'], [31_536_000, '365 days']];
const mostBars = 100;

/**
 * Bars for the counts of seconds since 1970. There must be at least one.
 * @param {Map<number, number>} counts
 */
export function histogram(counts) {
  let [first, last] = [Infinity, -Infinity];
  for (const second of counts.keys()) [first, last] = [Math.min(first, second), Math.max(last, second)];
  const [seconds, unit] = widths.find(([width]) => (last - first) / Number(width) < mostBars) ?? widths[widths.length - 1];
  const width = Number(seconds);
  const start = first - (first % width);
  const bars = Array.from({ length: Math.floor((last - start) / width) + 1 }, () => 0);
  for (const [second, count] of counts) bars[Math.floor((second - start) / width)] += count;

  const [left, right, top, bottom, most] = [70, 890, 30, 150, Math.max(...bars)];
  const step = (right - left) / bars.length;
  const label = (/** @type {number} */ x, /** @type {number} */ y, /** @type {string} */ anchor, /** @type {string} */ words) => svg('text', { x, y, 'text-anchor': anchor, class: 'quiet' }, words);
  const [from, to] = [utc(start * 1000), utc((start + bars.length * width) * 1000)];
  return svg('svg', { class: 'chart histogram', viewBox: '0 0 900 180', role: 'img', 'aria-label': `Matches per ${unit} from ${from} to ${to}; at most ${number(most)}` },
    [[top, most], [bottom, 0]].map(([y, value]) => [svg('path', { d: `M${left} ${y}H${right}` }), label(left - 8, y + 4, 'end', number(value))]),
    label(right, 20, 'end', `matches per ${unit}`), label(left, 172, 'start', from), label(right, 172, 'end', to),
    bars.map((count, i) => {
      const height = Math.max(1, ((bottom - top) * count) / most);
      return count > 0 && svg('rect', { class: 'bar', x: left + (i + 0.05) * step, y: bottom - height, width: step * 0.9, height },
        svg('title', {}, `${utc((start + i * width) * 1000)}: ${number(count)}`));
    }));
}
