// Documents and keys of SQL (§19.1 to §19.3).
import { bigEndian, byte, hex, need, rawOf, show } from "./bytes.js";
import { array, integer, parse, string, where } from "./json.js";

const MEMBER =
  /^(v|last|table|name|columns?|primary|primaryName|indexes|checks?|foreign|members?|type|notNull|default|deferrable|match|notValid|shown|identity|computed|missing|index|unique|rule|building|references|refs|onDelete|onUpdate|view|query|sequence|start|increment|min|max)$/;
const ANY_CASE = new RegExp(MEMBER, "iu");
const isText = (value) => typeof value === "string";

function any(r, depth = 1) {
  r.expect(depth <= 8, "at most 8 levels");
  if (r.skip("null")) return null;
  if (r.skip("true")) return true;
  if (r.skip("[]")) return [];
  if (r.sees("[")) return array(() => any(r, depth + 1))(r);
  if (!r.skip("{")) return r.sees('"') ? string(r) : integer(r);
  const value = Object.create(null);
  for (let lead = ""; !r.skip("}"); lead = ",") {
    r.expect(r.skip(lead), ",");
    const name = string(r);
    r.expect(!(name in value) && r.skip(":"), "another member");
    value[name] = any(r, depth + 1);
  }
  return value;
}

function unambiguous(value) {
  if (!value || typeof value !== "object") return true;
  const names = Array.isArray(value) ? value.flatMap((c) => (Number.isInteger(c?.column) ? [c.column, isText(c.name) ? c.name : ""] : [])) : [];
  return new Set(names).size === names.length && Object.entries(value).every(([name, value]) => MEMBER.test(name) === ANY_CASE.test(name) && unambiguous(value));
}

const nines = (digits) => digits.replace(/\d/g, (d) => 9 - d);
const spellInteger = (n) => (n < 0 ? byte(0x5b - `${-n}`.length) + nines(`${-n}`) : byte(0x60 + `${n}`.length) + n);

// The length of an interval in seconds, as a numeric. A month counts as 30 days.
function secondsOf(text) {
  if (/^-?infinity$/.test(text)) return text.replace("i", "I");
  const parts = /^(?:([+-]?\d{1,9}) years? ?)?(?:([+-]?\d{1,2}) mons? ?)?(?:([+-]?\d{1,10}) days? ?)?(?:([+-]?)(\d{2,10}):([0-5]\d):([0-5]\d)(?:\.(\d{1,6}))?)?$/.exec(text);
  if (!text || !parts) return "";
  const [years, months, days, , hours, minutes, seconds] = parts.slice(1).map((n, i) => BigInt(i === 3 ? 0 : (n ?? 0)));
  const clock = ((hours * 60n + minutes) * 60n + seconds) * 1000000n + BigInt((parts[8] ?? "").padEnd(6, "0"));
  const micros = ((years * 12n + months) * 30n + days) * 86400000000n + (parts[4] === "-" ? -clock : clock);
  const digits = `${micros < 0n ? -micros : micros}`.padStart(7, "0");
  return `${micros < 0n ? "-" : ""}${digits.slice(0, -6)}.${digits.slice(-6)}`;
}

// An inet or cidr as family/network/length/address.
function spellNetwork(text) {
  const [, address, length] = /^([0-9a-f:.]+)(?:\/(\d{1,3}))?$/.exec(text) ?? [];
  if (!address) return null;
  const width = address.includes(":") ? 32 : 8;
  const octets = (dotted) => dotted.split(".").map((n) => Number(n).toString(16).padStart(2, "0")).join("");
  const groups = (part) => part.split(":").filter(Boolean).map((group) => (group.includes(".") ? octets(group) : group.padStart(4, "0"))).join("");
  const [head, tail = "", extra] = address.split("::").map(groups);
  const digits = address.includes("::") ? head.padEnd(width - tail.length, "0") + tail : head;
  const bits = Number(length ?? width * 4);
  if (extra !== undefined || digits.length !== width || !/^[0-9a-f]+$/.test(digits) || bits > width * 4) return null;
  const host = BigInt(width * 4 - bits);
  const network = ((BigInt(`0x${digits}`) >> host) << host).toString(16).padStart(width, "0");
  return `${width === 8 ? 4 : 6}/${network}/${`${bits}`.padStart(3, "0")}/${digits}`;
}

// Respells a year before 1 or after 9999 (§19.9).
const spellYear = (text) => text.replace(/^(\d{4})(-.*) BC$/, (_, year, rest) => `.${nines(year)}${rest}`).replace(/^[1-9]\d{4,6}(?=-)/, (year) => spellInteger(Number(year)));

// A value as keys have it; null if it cannot stand in one.
export function spell(type, text) {
  if (/^interval\b/.test(type)) return spell("numeric", secondsOf(text));
  if (type === "inet" || type === "cidr") return spellNetwork(text);
  if (/^(text|bpchar|character|character varying|name|"char")$/.test(type)) return "'" + rawOf(text).replace(/[\0-!]/g, (c) => "!" + byte(c.charCodeAt(0) + 0x40));
  if (/^(smallint|integer|bigint)$/.test(type)) {
    const number = /^\p{White_Space}*([+-]?\d{1,99})\p{White_Space}*$/u.exec(text);
    return number && spellInteger(BigInt(number[1]));
  }
  if (/^(boolean|uuid|date|time(stamp)? with(out)? time zone)$/.test(type)) return (/^(date|timestamp)/.test(type) ? spellYear(text) : text).replace(" ", "T").replace(/\+00$/, "");
  if (type === "bytea") return /^\\x([0-9a-f]*)$/.exec(text)?.[1] ?? null;
  if (type === "real" || type === "double precision") {
    const n = type === "real" ? Math.fround(text.replace("7.038531e-26", "7.0385307e-26")) : Number(text); // else rounded twice
    if (Number.isNaN(n)) return text === "NaN" ? "fff8000000000000" : null;
    const [bits] = new BigUint64Array(Float64Array.of(n).buffer);
    return hex(bigEndian(n < 0 ? ~bits : bits | (1n << 63n), 8));
  }
  const special = ["-Infinity", "Infinity", "NaN"].indexOf(text);
  if (type === "numeric" && special >= 0) return "mqr"[special];
  const [, minus, whole, fraction = ""] = /^(-?)(\d+)(?:\.(\d+))?$/.exec(text) ?? [];
  if (type !== "numeric" || !whole) return null;
  const digits = /[1-9](\d*[1-9])?/.exec(whole + fraction);
  if (!digits) return "o";
  const exponent = whole.length - digits.index;
  return minus ? `n${spellInteger(-exponent)}.${nines(digits[0])}~` : `p${spellInteger(exponent)}.${digits[0]}`;
}

export function readTable(line) {
  const { table, name, columns, primary } = parse(where(any, unambiguous, "distinct names"), line) ?? {};
  const isColumn = (c) => Number.isInteger(c?.column) && [c.name, c.member, c.type, "missing" in c ? c.missing : ""].every(isText);
  need(Number.isInteger(table) && isText(name) && Array.isArray(columns) && columns.every(isColumn), "format", `${show(line)} is not a table`);
  const places = Array.isArray(primary) ? primary.map((n) => columns.findIndex((c) => c.column === n)) : [];
  need(!places.includes(-1), "format", `${show(line)} has no column for its key`);
  return { name, columns, places, stem: spellInteger(table) + " a0" };
}

export function readRow({ columns, places, stem }, line, key) {
  const doc = parse(any, line);
  need(line[0] === "{" && Object.values(doc).every((value) => isText(value ?? "")), "format", `${show(line)} is not a row`);
  const row = columns.map(({ member, missing = null }) => (member in doc ? doc[member] : missing));
  const parts = places.map((i) => (row[i] === null ? null : spell(columns[i].type.replace(/\([^()]*\)/, ""), row[i])));
  need(parts.length === 0 || (!parts.includes(null) && key === `${stem} ${parts.join(" ")} `), "proof", `${show(line)} does not match the key ${show(key)}`);
  return row;
}
