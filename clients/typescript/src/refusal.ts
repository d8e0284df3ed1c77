// Turns error responses into errors.
import { ConflictError, ServerError, UnavailableError } from "./errors.js";
import { Message } from "./message.js";
import { rawOf } from "./verifier.js";

/** The server's claim that a value is erased. It becomes an ErasedError only after it has been checked. */
export class ErasureClaim extends ServerError {
  seq = 0;
  /** The shredded key, or empty if the value's block was disposed of. */
  dataKey = "";
  dated = false;
  /** The kind of loss, if `seq` is a write-off. */
  lost = "";
  /** The first record that wrote a disposed value, or 0. */
  firstRecord = 0;
  /** What a grant with a prefix gets to verify the claim. */
  proofs: string[] = [];
  disposal = "";
}

/** Makes text from the network safe for a terminal. */
const printable = (text: string) => text.slice(0, 1000).replace(/[\p{Cc}\p{Cf}]/gu, " ").trim();

/** Reads the integers and strings of a protobuf message, by field number. Connect sends error details in that form only. */
function protobufFields(bytes: Uint8Array): Map<number, number | string> {
  const fields = new Map<number, number | string>();
  let at = 0;
  const varint = () => {
    let value = 0;
    for (let weight = 1; at < bytes.length; weight *= 128) {
      value += (bytes[at] & 127) * weight;
      if (bytes[at++] < 128) break;
    }
    return value;
  };
  while (at < bytes.length) {
    const [tag, value] = [varint(), varint()];
    if (tag % 8 === 0) fields.set(tag >> 3, value);
    else if (tag % 8 === 2) fields.set(tag >> 3, rawOf(bytes.subarray(at, (at += value))));
    else break;
  }
  return fields;
}

/** Reads the error object of the API, from a response or from the end of a stream. */
export function errorOf(said: Message): ServerError {
  const detail = (type: string) => {
    const found = said.messages("details").find((entry) => entry.text("type") === `graven.v1.${type}`);
    return found && protobufFields(found.bytes("value"));
  };
  const code = printable(said.text("code")) || "unknown";
  const message = `${code}: ${printable(said.text("message"))}`;
  const reason = printable(said.text("reason") || String(detail("RetentionError")?.get(1) ?? ""));
  const conflict = detail("Conflict");
  if (conflict) return Object.assign(new ConflictError(code, message), { usedBy: conflict.has(5) ? Number(conflict.get(6) ?? 0) : null });
  if (reason === "erased" || reason === "lost") {
    const erased = said.message("erased");
    const evidence = { firstRecord: said.integer("firstRecord"), proofs: said.texts("proofs"), disposal: said.text("disposal"), lost: erased.text("lost") };
    return Object.assign(new ErasureClaim(code, message), { reason, seq: erased.integer("seq"), dataKey: erased.text("dataKey"), dated: erased.has("time") }, evidence);
  }
  return Object.assign(code === "unavailable" || code === "deadline_exceeded" ? new UnavailableError(message) : new ServerError(code, message), { reason });
}

function adviceFor(status: number): string {
  if (status < 400) return "redirects are not followed, so use the server's final URL";
  if (status === 404 || status === 405) return "check that the URL is the address that graven serve prints, or the proxy's address with its path prefix";
  if (status === 413) return "the request is too large for a proxy in front of the server, so raise its limit";
  return "the response is not that of a Graven server";
}

/** Describes a response of something other than the API. Its code is never "not_found", which would be a claim about the vault. */
function foreignError(status: number, text: string): ServerError {
  const message = `${status ? `HTTP ${status}` : "a redirect"}: ${printable(text.split("\n")[0]) || adviceFor(status)}`;
  if (status >= 502 || status === 429) return new UnavailableError(message);
  return new ServerError({ 401: "unauthenticated", 403: "permission_denied" }[status] ?? "unknown", message);
}

export function refusalOf({ status, headers }: Response, body: Uint8Array): ServerError {
  const type = headers.get("Content-Type")?.split(";")[0].trim();
  let error = foreignError(status, type === "text/plain" ? new TextDecoder().decode(body) : "");
  try {
    const said = type === "application/json" ? Message.parse(body) : null;
    if (said?.has("code")) error = errorOf(said);
  } catch {
    // A proxy may answer in JSON of its own, and a response to HEAD has no body. The status describes both.
  }
  const kind = headers.get("Graven-Error") ?? "";
  // That is a refusal to serve, and no claim about a key or the log's size.
  if (kind === "the vault was removed") error = new ServerError("removed", error.message);
  error.status = status;
  error.kind = kind;
  error.refusals = headers.get("Graven-Refusal")?.split(", ") ?? [];
  if (error instanceof UnavailableError) error.retryAfter = Number(headers.get("Retry-After")) || 0;
  return error;
}
