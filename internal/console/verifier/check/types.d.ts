// The types that the modules of the page share. As in internal/console/verifier, a "raw" string has one character for each byte.
import type { Query } from "../events.js";
import type { Checkpoint } from "../index.js";
import type { Chain } from "./evidence.js";

/** A folder that the reader has chosen. Names are relative to it and use "/"; its own name is "". */
export interface Folder {
  /** Whether `list` omits some names, none of which a package can have. */
  hidesFiles?: boolean;
  /** Resolves to null if there is no such file. */
  file(name: string): Promise<Blob | null>;
  list(folder: string): AsyncIterable<{ name: string; isFolder: boolean }>;
  /** Resolves to the name under which `list` has a file, if that can differ from the package's own. */
  spellingOf?: (name: string) => Promise<string>;
}

/** Records what keeps a package from being verified without showing tampering. The checks continue. */
export type Gap = (sentence: string) => void;

export interface Options {
  /** Receives the gaps, which otherwise cause an error. After a gap, the caller must not show the result as verified. */
  gap?: Gap;
  /** Accept a report without a signature. */
  allowUnsigned?: boolean;
  /** Called as files are read, with the share of SHA256SUMS that is done. It may throw to stop the verification. */
  progress?: (done: { files: number; bytes: number; share: number }) => void;
  /** Called with the checkpoint of each list proof, for the caller's own demands, such as cosignatures. It may throw. */
  checkCheckpoint?: (checkpoint: Checkpoint) => void;
  /** Called for each evidence record whose hash trees are valid, with the raw authorities.pem. It may reject. */
  checkTokens?: (name: string, chains: Chain[], authorities: string) => Promise<void>;
}

export interface Selection {
  /** Raw. */
  prefix?: string;
  tables?: string[];
  hold?: string;
  pseudonym?: string;
  from?: string;
  before?: string;
  ownDates?: true;
  events?: Query;
  log?: true;
}

export type Counts = Record<"entries" | "keys" | "values" | "erased" | "stamped" | "tables" | "rows" | "roots" | "lists" | "parts" | "omitted" | "lost" | "possible", number>;

/** The lines of shared batches that a package does not disclose, by why. */
export type EmptyLines = Record<"erased" | "lost" | "others", number>;

/** A report without its last line. */
export interface Report {
  version: number;
  origin: string;
  size: number;
  root: string;
  key: string;
  created: string;
  selection: Selection;
  position: number;
  commit: number;
  time: string;
  complete: boolean;
  /** The kinds of changes that no list proves complete. */
  withheld: string[];
  counts: Counts;
  notes: string[];
  /** The text from which it was read. */
  summary: string;
}

/** An op as internal/console/verifier/record.js reads it. `line`, `key` and `stored` (the key after its space) are raw. */
export interface Op {
  op: "put" | "delete" | "append" | "if";
  line: string;
  key: string;
  stored: string;
  n: number;
  prev: number;
  value: string;
  size: number;
  type?: string;
  chunks?: string;
  enc?: string;
}

/** A record as internal/console/verifier/record.js reads it, with the ops that a part discloses. */
export interface LogRecord {
  kind: string;
  v: number;
  seq: number;
  time: string;
  line: string;
  actor: string;
  id: string;
  class?: string;
  number?: number;
  wide?: { count: number; root: string };
  disclosed: (Op & { number: number })[];
}

export interface Table {
  name: string;
  number: number;
  earlier: number[];
  columns: { name: string; type: string }[];
  /** The indexes of the primary key's columns. */
  places: number[];
  /** The raw key prefix of its rows, without the last space. */
  stem: string;
}

/** A line of the trail (docs/format.md §31.6). */
export interface Entry {
  record: number;
  op: number;
  time: string;
  actor?: string;
  action: string;
  kind: string;
  table?: string;
  row?: string;
  key?: string;
  version?: number;
  latest?: boolean;
  sha256?: string;
  size?: number;
  type?: string;
  class?: string;
  file?: string;
  stamped?: string;
  evidence?: string;
  stored?: string;
  value_key?: string;
  erased?: number;
  lost?: number;
  author?: string;
  lane?: string;
  reason?: string;
  claimed_actor?: string;
  /** Only in omitted.jsonl. */
  omitted?: string;
}

/** What a valid package proves. */
export interface Result {
  report: Report;
  signed: boolean;
  /** Sentences from the verifier, unlike the notes of the report. */
  proven: string[];
  unchecked: string[];
  doubts: string[];
  /** The events that a search has found; 0 for other selections. */
  matches: number;
  /** The package has changes.csv. */
  hasChanges: boolean;
  /** The number of entries of each part, and the SHA-256 of its script in hex. */
  pages: { entries: number; sum: string }[];
  tables: { name: string; file: string; rows: number }[];
}

/** The name and the media type with which a document was stored. */
export interface Original {
  name: string;
  type: string;
}

/** The records that the page lists. */
export interface Source {
  report: Report;
  /** The number of entries of each part. */
  counts: number[];
  /** Parts count from 1. */
  part(number: number): Promise<Entry[]>;
  /** Returns a control that opens a file of the package, or only the text if a package cannot have that name. */
  link(name: string, text: string, original?: Original): Node;
}
