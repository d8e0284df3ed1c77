import { Unverified, warn } from './page.js';
import { $, h, link } from './show.js';
import { trust } from './trusted.js';

/** Trusts a key of a form. If its log is known by another, it returns false and warns; the form stays. */
export function enterKey(text) {
  try {
    trust(text);
    return true;
  } catch (error) {
    if (error.code !== 'signature') throw error;
    warn(new Unverified('This browser has a different verifier key for this log. Either the signing key was rotated, or one of the two keys is wrong, which can mean that the server has shown a forged log. Do not rely on this log until you know which.'));
    $('problem').append(h('p', {}, 'If the key was rotated, you do not need to enter the new one: this browser verifies the handover automatically. Otherwise, if you are sure that your key is correct, open the ', link('trust', {}, 'Trust'), ' page, save the checkpoint, forget the log, and enter the key again.'));
    return false;
  }
}
