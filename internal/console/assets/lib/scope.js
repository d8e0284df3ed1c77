// The part of the browser's local storage that this console may use. All tenants of a server share one
// origin. A tenant can give its log any name, so it must not see or replace what is known of another's.

/** How many characters a tenant may store, so that it cannot fill the storage of the others. Browsers allow about five million. */
const tenantQuota = 1_000_000;

/**
 * Returns a view of the local storage with only one tenant's items. `key` returns null for the other items.
 * @param {string} tenant
 */
function storageOf(tenant) {
  const prefix = `graven tenant ${tenant} `; // a name has no space
  /** @param {string} except */
  const used = (except) => Object.keys(localStorage).filter((name) => name.startsWith(prefix) && name !== except)
    .reduce((sum, name) => sum + name.length + (localStorage.getItem(name)?.length ?? 0), 0);
  return {
    get length() { return localStorage.length; },
    /** @param {number} i */
    key(i) {
      const name = localStorage.key(i);
      return name?.startsWith(prefix) ? name.slice(prefix.length) : null;
    },
    /** @param {string} name */
    getItem: (name) => localStorage.getItem(prefix + name),
    /** @param {string} name */
    removeItem: (name) => localStorage.removeItem(prefix + name),
    /** @param {string} name @param {string} value */
    setItem(name, value) {
      const item = prefix + name;
      if (used(item) + item.length + value.length > tenantQuota) throw new Error('This browser remembers too much about this tenant. Forget some logs on the Trust page.');
      localStorage.setItem(item, value);
    },
  };
}

const { tenant } = document.body.dataset;

export const storage = tenant ? storageOf(tenant) : localStorage;
