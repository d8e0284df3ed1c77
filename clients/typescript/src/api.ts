// What the package exports in every runtime. node.ts and browser.ts add a Client and a store.
export type { CallOptions, ClientOptions, HistoryOptions, ListEntry, ListOptions, ProveOptions, ReadOptions, ValueOptions, WitnessOptions } from "./client.js";
export type { Receipt } from "./commit.js";
export type { Value } from "./content.js";
export type { Details } from "./details.js";
export {
  ConflictError,
  ErasedError,
  ForkError,
  GravenError,
  LostError,
  NoEventsError,
  NotFoundError,
  QuorumError,
  ServerError,
  StateError,
  UnavailableError,
  UndecidedError,
  UndeliveredError,
  UnsupportedError,
  UsedIdError,
  VerificationError,
} from "./errors.js";
export type { AppendEventsOptions } from "./eventappend.js";
export type { Undelivered } from "./eventdelivery.js";
export type { AuditEvent } from "./eventinput.js";
export type { EventMatch, EventSearch, SearchEventsOptions, SearchResult } from "./eventsearch.js";
export type { WatchEventsOptions, WatchedEvent } from "./eventwatch.js";
export type { EventWriter, EventWriterOptions } from "./eventwriter.js";
export type { Hit } from "./find.js";
export type { Moment } from "./input.js";
export { type Trusted, type VerifyCheckpointOptions, type VerifyProofOptions, verifyCheckpoint, verifyProof, verifyValue } from "./offline.js";
export { WitnessPolicy } from "./policy.js";
export type { Entry, Found } from "./read.js";
export type { LogEntry } from "./session.js";
export { MemoryStore, type Store } from "./store.js";
export { type AppendOptions, type Condition, type DeleteOptions, type PutOptions, Transaction, type TransactionOptions } from "./transaction.js";
export { type Bytes, type Checkpoint, type LogRecord, type Op, type Result, type Signature, type Tally, idOf, subjects } from "./verifier.js";
export type { Deletion, Version } from "./version.js";
export type { Change, WatchOptions } from "./watch.js";
