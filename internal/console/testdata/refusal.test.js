import assert from 'node:assert/strict';
import { test } from 'node:test';
import { explainRefusal, ownPrefix } from './refusal.js';

const clerk = { roles: ['read', 'prove'], prefix: 'hr/' };
const twoGroups = { ...clerk, groups: [clerk, { roles: ['read'], prefix: 'pay' }] };

test('a refusal names the grant and what it lacks', () => {
  for (const [said, rights, needsAll, expected] of [
    ['may do this in vault "main" only to keys that begin with "hr/"', clerk, false, /^You have the roles read and prove for the folder “hr\/”. What you asked for is outside that\./],
    ['but this request requires audit or admin', clerk, false, /needs the role audit for the whole vault\./],
    ['but this request requires audit or admin', { roles: ['read'] }, false, /the role read for the whole vault. This needs the role audit\./],
    ['but this request requires prove', { roles: ['read'], prefix: 'hr/' }, false, /needs the role prove too/],
    ['but this request requires prove', { roles: ['read'], prefix: 'hr/' }, true, /needs access to the whole vault/],
    ['a search by actor requires a grant for the whole vault', twoGroups, false, /“hr\/”, and the role read for the names that begin with “pay”. This needs access to the whole/],
  ]) assert.match(explainRefusal(said, rights, needsAll), expected);
});

test('a refusal for another cause keeps its own words', () => {
  assert.equal(explainRefusal('the grant to "ann" in vault "main" expired at 2027-01-01T00:00:00Z', clerk, false), null);
});

test('only a single prefix is the own folder of a viewer', () => {
  assert.deepEqual([clerk, twoGroups, { roles: ['read'] }, {}].map(ownPrefix), ['hr/', '', '', '']);
});
