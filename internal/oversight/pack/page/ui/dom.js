// Builds elements. Strings only ever become text nodes, and the page's policy forbids parsing them as markup.

/**
 * @template {HTMLElement} T
 * @param {string} id
 * @param {new () => T} type
 */
export function find(id, type) {
  const found = document.getElementById(id);
  if (!(found instanceof type)) throw new TypeError(`the page has no ${type.name} with the id ${id}`);
  return found;
}

/**
 * @template {keyof HTMLElementTagNameMap} K
 * @param {K} tag
 * @param {(Node | string)[]} children
 */
export function element(tag, ...children) {
  const node = document.createElement(tag);
  node.append(...children);
  return node;
}

/**
 * Spells out the characters that are invisible or could reorder a text.
 * @param {string} text
 */
export const visible = (text) => text.replace(/[\p{Cc}\p{Bidi_Control}\u200b\u2028\u2029\ufeff]/gu, (c) => "\\u" + c.charCodeAt(0).toString(16).padStart(4, "0"));

/**
 * Returns a text from a package, isolated from the text around it.
 * @param {string} text
 */
export const foreign = (text) => element("bdi", visible(text));

/** @param {number} number */
export const grouped = (number) => number.toLocaleString("en");

/** @param {unknown} error */
export const messageOf = (error) => visible(error instanceof Error ? error.message : String(error));
