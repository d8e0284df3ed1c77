// Only this module and primitives.js import the verifier. The script "pack" points their paths at the copy in the tarball.
export { ProofError, Tree, idOf, openCheckpoint, parseRecord, subjects, verify, wideOps } from "../../../internal/console/verifier/index.js";
export type { Bytes, Checkpoint, LogRecord, Op, Predecessor, Result, Signature, Version as StoredVersion } from "../../../internal/console/verifier/index.js";
export { openCheckpoint as openSavedCheckpoint, readProof, readText, readVKey } from "../../../internal/console/verifier/saved.js";
export { claimedLoss, describeLoss, newOrigins } from "../../../internal/console/verifier/origin.js";
export { type RecordedVersion, historyPage } from "../../../internal/console/verifier/history.js";
export { within } from "../../../internal/console/verifier/within.js";
export { type Member, isMet, readPolicy } from "../../../internal/console/verifier/policy.js";
export { OVERHEAD, encrypt, hasWebCrypto } from "../../../internal/console/verifier/encrypted.js";
export { LOG, MLDSA, SHA256, WITNESS, bytesOf, hex, native, parseKey, quote, rawOf, show, textOf } from "./primitives.js";
export { END_OF_TIME, EventLine, MAX_BATCH, NewestFirst, RANKED_FIELDS, Search, Undecided, detached, nanosOf, readBatch, readTime, spellTime, stepsOf, unpack, withAliases } from "./primitives.js";
export { ALL_TIMES, HOUR, MAX_RANGES, OPEN, POINTER_TYPE, SECOND, covers, datesAt, merged, othersOf, reachOf, widened } from "./primitives.js";
export { ErasedKeys, FullKey, MAX_LINES, countErased, hasSealedLines, isShared } from "./primitives.js";
export type { BatchRange, BatchSource, EventTime, Native, Query, Span, Tally, TimeRules } from "./primitives.js";
