import { action, latest, queryNumber, remember } from './page.js';
import { $, fill, number, time } from './show.js';

/**
 * Lets the slider choose a record of the vault as it is now; at its end it means "now". `show` gets that
 * record's number or undefined, and returns a function that draws, so that the page never mixes two
 * moments. `event` says whether that happens on the way, or when the slider is let go. It returns a
 * function that moves it.
 */
export async function slider(vault, event, show) {
  const newest = vault.size - 1;
  const go = latest(async (seq) => {
    const at = seq < newest ? Math.max(1, seq) : undefined;
    const [draw, then] = await Promise.all([show(at), at && vault.record(at)]);
    draw();
    fill($('moment'), at ? [`record ${number(at)}, `, time(then.record.time)] : 'now');
    $('slider').ariaValueText = $('moment').textContent;
    remember('at', at);
  });
  const move = (seq) => go(($('slider').value = seq));
  Object.assign($('slider'), { max: newest, disabled: false });
  $('slider').addEventListener(event, action(() => go($('slider').valueAsNumber)));
  await move(queryNumber('at') ?? newest);
  return move;
}
