import { action, ifAllowed, latest, queryNumber, remember } from './page.js';
import { $, fill, number, time } from './show.js';

/**
 * Lets the slider choose a record of the vault as it is now; at its end it means "now". `show` gets that
 * record's number or undefined, and returns a function that draws, so that the page never mixes two
 * moments. `event` says whether that happens on the way, or when the slider is let go. It returns a
 * function that moves it, also to a record that has come since.
 */
export async function slider(vault, event, show) {
  const input = $('slider');
  let [shown, wanted] = [];
  const go = latest(async (at) => {
    const [draw, then] = await Promise.all([show(at), at && ifAllowed(vault.record(at))]).catch((error) => {
      if (wanted === at) input.value = shown ?? input.max; // back to what is still on the page
      throw error;
    });
    draw();
    if (at) $('past').open = true; // a page about the past must say so
    fill($('moment'), at ? [`record ${number(at)}`, then && [', ', time(then.record.time)]] : 'now');
    input.ariaValueText = $('moment').textContent;
    remember('at', (shown = at));
  });
  const follow = () => go((wanted = input.value === input.max ? undefined : Math.max(1, input.valueAsNumber)));
  const move = (seq) => {
    Object.assign(input, { max: vault.size - 1, value: seq, disabled: false });
    return follow();
  };
  input.addEventListener(event, action(follow));
  // The SQL box adds entries to the history without loading the page again.
  addEventListener('popstate', () => new URLSearchParams(location.search).get('at') !== (shown?.toString() ?? null) && location.reload());
  await move(queryNumber('at') ?? vault.size - 1);
  return move;
}
