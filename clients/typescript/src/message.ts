import { fromBase64 } from "./bytes.js";
import { VerificationError } from "./errors.js";

const malformed = (what: string, expected: string) => new VerificationError("format", `${what} from the server is not ${expected}`);

function decode(value: unknown, name: string): Uint8Array {
  try {
    if (typeof value === "string") return fromBase64(value);
  } catch {
    // reported below
  }
  throw malformed(`the field ${name}`, "base64");
}

/** A JSON object from the server, whose shape is not trusted. A missing field has its zero value, as in protobuf. */
export class Message {
  readonly #fields: Record<string, unknown>;

  constructor(value: unknown) {
    if (typeof value !== "object" || value === null || Array.isArray(value)) throw malformed("a message", "a JSON object");
    this.#fields = value as Record<string, unknown>;
  }

  static parse(bytes: Uint8Array): Message {
    try {
      return new Message(JSON.parse(new TextDecoder("utf-8", { fatal: true }).decode(bytes)));
    } catch {
      throw new VerificationError("unverified", "an answer from the server is not a JSON object; check that the URL is that of a Graven server");
    }
  }

  has(name: string): boolean {
    return (this.#fields[name] ?? null) !== null;
  }

  flag(name: string): boolean {
    return this.#fields[name] === true;
  }

  text(name: string): string {
    const value = this.#fields[name] ?? "";
    if (typeof value !== "string") throw malformed(`the field ${name}`, "a string");
    return value;
  }

  /** Reads a uint64, which JSON has as a string. One that a number would round is refused. */
  integer(name: string): number {
    const value = this.#fields[name] ?? 0;
    const number = typeof value === "string" && /^\d+$/.test(value) ? Number(value) : value;
    if (typeof number !== "number" || !Number.isSafeInteger(number) || number < 0) throw malformed(`the field ${name}`, "an integer below 2^53");
    return number;
  }

  bytes(name: string): Uint8Array {
    return decode(this.text(name), name);
  }

  message(name: string): Message {
    return new Message(this.#fields[name] ?? {});
  }

  texts(name: string): string[] {
    const values = this.#list(name);
    if (!values.every((value) => typeof value === "string")) throw malformed(`the field ${name}`, "a list of strings");
    return values;
  }

  byteStrings(name: string): Uint8Array[] {
    return this.#list(name).map((value) => decode(value, name));
  }

  messages(name: string): Message[] {
    return this.#list(name).map((value) => new Message(value));
  }

  #list(name: string): unknown[] {
    const values = this.#fields[name] ?? [];
    if (!Array.isArray(values)) throw malformed(`the field ${name}`, "a list");
    return values;
  }
}
