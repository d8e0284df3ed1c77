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
    alarm(new Error('This browser has a different verifier key for this log. Either one of the two keys is wrong, or the signing key was rotated.'));
    $('alarm').append(h('p', {}, 'If the key was rotated, you do not need to enter the new one: this browser verifies the handover automatically. Otherwise, if you are sure that your key is correct, open the ', link('trust', {}, 'Trust'), ' page, save the checkpoint, forget the log, and enter the key again.'));
    return false;
  }
}
