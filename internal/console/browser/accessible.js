// Accessibility checks with axe-core.
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { createRequire } from 'node:module';

const source = readFileSync(createRequire(import.meta.url).resolve('axe-core/axe.min.js'), 'utf8');

/** Fails if the page, as it is now, violates a rule. `options` are those of axe.run. */
export async function assertAccessible(page, label, options = {}) {
  if (await page.evaluate(() => !globalThis.axe)) await page.evaluate(source);
  // All rules run on all elements. Only a summary leaves the page, because describing and copying each pass costs more than the rules do.
  const found = await page.evaluate(async (more) => {
    const { violations, passes } = await globalThis.axe.run({ preload: false, resultTypes: ['violations'], ...more });
    return { violations: violations.map((v) => `${v.id}: ${v.nodes[0].html}`), passed: passes.map((rule) => rule.id) };
  }, options);
  assert.deepEqual(found.violations.map((violation) => `${label}: ${violation}`), []);
  assert.ok(found.passed.includes('color-contrast'), `${label}: contrast was not checked`);
}

/** Changes the screen, and fails if the page is too wide for it or not accessible on it. */
export async function assertUsableAt(page, name, width, colorScheme = 'light') {
  await page.emulateMedia({ colorScheme });
  await page.setViewportSize({ width, height: 800 });
  await assertAccessible(page, `${name}, ${width} px, ${colorScheme}`);
  assert.ok(await page.evaluate(() => document.documentElement.scrollWidth <= innerWidth), `${name} is wider than ${width} px`);
}
