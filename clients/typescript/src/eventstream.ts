// How a stream's events must be filed. The server says it, and refuses batches that do not follow it.
import { UnsupportedError, VerificationError } from "./errors.js";
import { Message } from "./message.js";
import type { Transport } from "./transport.js";
import { type TimeRules, rawOf, show } from "./verifier.js";
import type { Signal } from "./waiting.js";

/** The version of a stream's rules, and the last version of a batch whose times follow from rules. */
const [STREAM_VERSION, BATCH_VERSION] = [2, 3];
/** The version of a batch that stores its times. */
export const STORED_TIMES = 4;
const MAX_DESCRIPTIONS = 16 << 20;

/** The settings of a stream (docs/format.md §54). An empty one is not set. */
export interface Stream {
  name: string;
  /** The fields that have an event's time and its data subject. */
  time: string;
  subject: string;
  version: number;
  /** The newest version of a batch that the vault takes. */
  takes: number;
  /** Whether each doubtful batch needs a pointer. */
  pointers: boolean;
  /** Whether the vault takes shared batches. */
  shares: boolean;
  zone: string;
  layout: string;
  year: string;
  list: string;
  compress: boolean;
  class: string;
  /** The data subject of events that name none. */
  unattributed: string;
}

export async function openStream(transport: Transport, name: string, signal: Signal): Promise<Stream> {
  const headers = { "Graven-Events-Version": String(STORED_TIMES) }; // otherwise a new stream gets no pointers
  const said = Message.parse(await transport.load("POST", `/events/${transport.vault}/${name}`, MAX_DESCRIPTIONS, { headers, signal })).message("stream");
  const parameters = ["time", "subject", "zone", "layout", "year", "list"].map((setting) => said.text(setting));
  const [time, subject, zone, layout, year, list] = parameters;
  const version = said.integer("version") || 1;
  if (version > STREAM_VERSION) throw new UnsupportedError(`the stream ${show(name)} has version ${version}; upgrade this client`);
  if (said.text("name") !== name || parameters.some((text) => /["\\\p{Cs}]/u.test(text))) throw new VerificationError("proof", `the answer does not describe the stream ${show(name)}`);
  const [takes, pointers, shares, compress] = [said.integer("takes"), said.flag("pointers"), said.flag("shares"), said.flag("compress")];
  return { name, time, subject, version, takes, pointers, shares, zone, layout, year, list, compress, class: said.text("class"), unattributed: said.text("unattributed") };
}

/**
 * Returns how a writer reads the times of events. If the vault takes no batches of version 3, events get the times of the
 * stream's own version, and are unsure where version 3 differs.
 */
export function rulesOf(stream: Pick<Stream, "time" | "version" | "takes" | "zone" | "layout" | "year">, arrived: bigint): TimeRules {
  const newest = stream.version === STREAM_VERSION && stream.takes >= BATCH_VERSION;
  const [field, zone, layout] = [stream.time, stream.zone, stream.layout].map((text) => rawOf(text));
  return { version: newest ? BATCH_VERSION : stream.version, doubted: Number(!newest), field, zone, layout, year: stream.year, arrived, offset: 0n, repeated: false };
}

/** Returns the rules of a stream without settings. */
export const defaultRules = (arrived: bigint): TimeRules => rulesOf({ time: "", version: STREAM_VERSION, takes: BATCH_VERSION, zone: "", layout: "", year: "" }, arrived);

/** Returns the media type of a batch. */
export function typeOf(stream: Stream, version: number, compressed: boolean): string {
  const names = version === 1 ? (["time", "subject"] as const) : (["time", "subject", "zone", "layout", "year", "list"] as const);
  const parameters = names.filter((name) => stream[name]).map((name) => `; ${name}="${stream[name]}"`);
  return `application/vnd.graven.events.v${version}${parameters.join("")}${compressed ? "; gzip=1" : ""}`;
}
