// Reads the data subjects of an event.
import { type EventLine, textOf } from "./verifier.js";

const MAX_SUBJECT = 850;

/** Returns a number without an exponent, and without zeros at the end of its fraction. Other text stays as it is. */
function plainNumber(text: string): string {
  const parts = /^(-?)(\d{1,40})(?=[.eE])(?:\.(\d{1,40}))?(?:[eE]([-+]?\d{1,2}))?$/.exec(text);
  if (!parts) return text;
  const [, sign, whole, fraction = "", exponent = "0"] = parts;
  const point = whole.length + Number(exponent);
  const digits = ("0".repeat(Math.max(0, -point)) + whole + fraction).padEnd(point, "0");
  const at = Math.max(0, point);
  const plain = `${BigInt(digits.slice(0, at))}.${digits.slice(at)}`.replace(/\.?0*$/, "");
  return plain === "0" ? plain : sign + plain;
}

/** Returns the first value of a field that is a string or a number, and can name a data subject. */
export function subjectOf(event: EventLine, field: string): string {
  let subject = "";
  event.some(field, (value, isString) => {
    if ((isString || /^[-\d]/.test(value)) && value.length <= MAX_SUBJECT && textOf(value) !== null) subject = isString ? value : plainNumber(value);
    return subject !== "";
  });
  return subject;
}
