// Canonical JSON (§2). A shape is a function that takes one value from a Reader, in its one spelling.
import { Reader, base64, decimal, hash64, hex, rawOf, textOf } from "./bytes.js";

export const quote = (text) => `"${text.replace(/["\\\p{Cc}]/gu, (c) => "\\u00" + hex(c))}"`;

export function parse(shape, raw) {
  const r = new Reader(raw);
  const value = shape(r);
  r.end();
  return value;
}

export const where = (shape, test, what) => (r) => {
  const value = shape(r);
  r.expect(test(value), what);
  return value;
};

export function string(r) {
  r.expect(r.skip('"'), "a string");
  const spelled = textOf(r.until('"'));
  r.expect(spelled !== null && !/\p{Cc}|\\(?!u00([0189][0-9a-f]|22|5c|7f))/u.test(spelled), "a canonical string");
  return JSON.parse(`"${spelled}"`);
}

export function yes(r) {
  r.expect(r.skip("true"), "true");
  return true;
}

export const big = (r, bits) => decimal(r.take(/^\d*/.exec(r.raw.slice(r.at, r.at + 21))[0].length), bits);
export const integer = (r) => Number(big(r, 53n));
export const between = (min, max) => where(integer, (n) => n >= min && n <= max, `a number from ${min} to ${max}`);
export const positive = between(1, 2 ** 53 - 1);
export const matching = (pattern) => where(string, (s) => pattern.test(s), `a string like ${pattern}`);
export const sized = (min, max, raw = rawOf) => where(string, (s) => raw(s).length >= min && raw(s).length <= max, `${min} to ${max} bytes`);
export const id = matching(/^sha256:[0-9a-f]{64}$/);
export const root = where(string, hash64, "a hash");
export const space = matching(/^(?!6b)[0-9a-f]{2}$/);
export const time = where(
  matching(/^(?!0000)\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{9}Z$/),
  (s) => new Date(s.slice(0, 19) + "Z").toJSON()?.startsWith(s.slice(0, 19)),
  "a valid time",
);

// A key is read as raw bytes, from the member NAME or NAME64.
const keyText = sized(1, 1024);
const key64 = where(sized(1, 1024, base64), (s) => textOf(base64(s)) === null, "base64 of bytes that are not UTF-8");
export const key = (r) => rawOf(keyText(r));

export const array = (shape) => (r) => {
  const values = [];
  r.expect(r.skip("["), "[");
  do values.push(shape(r));
  while (r.skip(","));
  r.expect(r.skip("]"), "]");
  return values;
};

export const sorted = (shape, by = (value) => value) =>
  where(array(shape), (values) => values.every((value, i) => i === 0 || rawOf(by(values[i - 1])) < rawOf(by(value))), "ascending order");

// An object up to its closing brace. Members whose names end with "?" may be missing.
export function members(shapes) {
  const list = Object.entries(shapes).map(([name, shape]) => [name.replace("?", ""), shape, name.endsWith("?")]);
  return (r) => {
    const value = {};
    r.expect(r.skip("{"), "{");
    const start = r.at;
    for (const [name, shape, optional] of list) {
      const lead = (r.at > start ? ',"' : '"') + name;
      if (r.skip(lead + '":')) value[name] = shape(r);
      else if (shape === key && r.skip(lead + '64":')) value[name] = base64(key64(r));
      else r.expect(optional, name);
    }
    return value;
  };
}

export function object(shapes) {
  const open = members(shapes);
  return (r) => {
    const value = open(r);
    r.expect(r.skip("}"), "}");
    return value;
  };
}
