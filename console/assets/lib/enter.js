import { alarm } from './page.js';
import { $, fill, h, link } from './show.js';
import { trust } from './trusted.js';

/** Trusts a key of a form. If its log is known by another, it returns false and turns the page red; the form stays. */
export function enterKey(text) {
  document.body.classList.remove('alarmed');
  fill($('alarm'));
  try {
    trust(text);
    return true;
  } catch (error) {
    if (error.code !== 'signature') throw error;
    alarm(new Error('This browser knows that log by another key. One of the two is wrong, or the log has changed its key.'));
    $('alarm').append(h('p', {}, 'If it was rotated, enter none: this browser follows the handover. Otherwise, if you are sure of this one: under ', link('trust', {}, 'Trust'), ' save the checkpoint, forget the log, and enter the key again.'));
    return false;
  }
}
