// Certificate policies (RFC 5280 section 6.1). Any policy is acceptable, so the only question is whether the policy
// tree becomes empty, and its deepest level answers that.

/** @import { Certificate } from './certificate.js' */

const ANY = '\x55\x1d\x20\0'; // 2.5.29.32.0

/** The policies that the next certificate may continue. @type {(valid: string[], mappings: string[][], mayMap: boolean) => Set<string>} */
function mapped(valid, mappings, mayMap) {
  const [held, replaced] = [new Set(valid), new Set(mappings.map(([from]) => from))];
  const applied = mayMap ? mappings.filter(([from]) => held.has(from) || held.has(ANY)) : [];
  return new Set([...valid.filter((id) => !replaced.has(id)), ...applied.map(([, to]) => to)]);
}

/** Reports whether a chain has a policy throughout, or requires none. @param {Certificate[]} chain from the leaf to the root */
export function keepsPolicyConstraints(chain) {
  // How many more certificates may go without a policy, map policies, and use ANY.
  const left = { explicit: Infinity, mapping: Infinity, any: Infinity };
  let [expected, allHavePolicies] = [new Set([ANY]), true];
  for (let i = chain.length - 2; i >= 0; i--) {
    const { policies, issuer, subject } = chain[i];
    const isSelfIssued = i > 0 && issuer === subject;
    const mayUseAny = left.any > 0 || isSelfIssued;
    const named = [...policies.ids].filter((id) => id !== ANY).filter((id) => expected.has(id) || expected.has(ANY));
    const valid = mayUseAny && policies.ids.has(ANY) ? [...named, ...expected] : named;
    if (i === 0) {
      const isRequired = left.explicit <= 1 || policies.explicit === 0;
      return valid.length > 0 || !isRequired;
    }
    allHavePolicies &&= policies.ids.size > 0;
    if (allHavePolicies && left.mapping > 0 && policies.mappings.flat().includes(ANY)) return false;
    expected = mapped(valid, policies.mappings, left.mapping > 0);
    for (const name of /** @type {const} */ (['explicit', 'mapping', 'any'])) left[name] = Math.min(left[name] - (isSelfIssued ? 0 : 1), policies[name]);
  }
  return true;
}
