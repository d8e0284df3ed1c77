// Says in plain words why the server has refused a request, from the viewer's own grant. It uses nothing of the page.

/** @typedef {{ roles?: string[], prefix?: string }} Grant */

/** @param {Grant} grant */
function describeGrant({ roles = [], prefix }) {
  const scope = prefix ? `${prefix.endsWith('/') ? 'the folder' : 'the names that begin with'} “${prefix}”` : 'the whole vault';
  return `the ${roles.length === 1 ? 'role' : 'roles'} ${new Intl.ListFormat('en-GB').format(roles)} for ${scope}`;
}

/** The grants of a viewer, who may have several through groups. @param {Grant & { groups?: Grant[] }} rights */
const grantsOf = (rights) => (rights.groups?.length ? rights.groups : [rights]).filter(({ roles }) => roles?.length);

/** Whether the viewer may read the whole vault. @param {Grant & { root: boolean, groups?: Grant[] }} rights */
export const readsAll = (rights) => rights.root || grantsOf(rights).some(({ prefix, roles = [] }) => !prefix && roles.some((role) => ['read', 'audit', 'admin'].includes(role)));

/** The one prefix to which the viewer is limited, or '' if there is none or several. @param {Grant & { groups?: Grant[] }} rights */
export function ownPrefix(rights) {
  const prefixes = new Set(grantsOf(rights).map(({ prefix }) => prefix ?? ''));
  return prefixes.size === 1 ? [...prefixes][0] : '';
}

/**
 * Returns the sentences that explain a refusal, or null if its cause is not the extent of the grant.
 * @param {string} said The server's message.
 * @param {Grant & { groups?: Grant[] }} rights
 * @param {boolean} needsAll The page is about the whole vault. The server names only the first thing that is lacking.
 */
export function explainRefusal(said, rights, needsAll) {
  const grants = grantsOf(rights);
  const role = /but this request requires ([a-z]+)(?: or [a-z]+)*$/.exec(said)?.[1];
  const isOutside = /only to keys that begin with/.test(said);
  if (grants.length === 0 || !(role || isOutside || /only keys that begin with|for the (whole|entire) vault/.test(said))) return null;
  const isLimited = grants.every(({ prefix }) => prefix);
  let needs = isOutside && !needsAll ? 'What you asked for is outside that.' : 'This needs access to the whole vault.';
  if (role && role !== 'prove') needs = `This needs the role ${role}${isLimited && role === 'audit' ? ' for the whole vault' : ''}.`;
  else if (role && !(needsAll && isLimited)) needs = 'This needs the role prove too, because your browser checks proofs.';
  return `You have ${grants.map(describeGrant).join(', and ')}. ${needs} The vault's administrator can grant more.`;
}
