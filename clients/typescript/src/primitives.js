// Internals of the verifier that the client shares. They have no types there, so primitives.d.ts declares them.
export { bytesOf, hex, rawOf, show, textOf } from "../../../console/verifier/bytes.js";
export { quote } from "../../../console/verifier/json.js";
export { LOG, MLDSA, WITNESS, parseKey } from "../../../console/verifier/note.js";
export { SHA256 } from "../../../console/verifier/third_party/noble.js";
export { ErasedKeys } from "../../../console/verifier/erasedlines.js";
export { FullKey, MAX_LINES } from "../../../console/verifier/sealedlines.js";
export { MAX_BATCH, countErased, hasSealedLines, nanosOf, othersOf, readBatch, spellTime } from "../../../console/verifier/eventbatch.js";
export { isShared } from "../../../console/verifier/eventtype.js";
export { unpack } from "../../../console/verifier/eventgzip.js";
export { EventLine } from "../../../console/verifier/eventlines.js";
export { NewestFirst, detached, stepsOf, withAliases } from "../../../console/verifier/eventpages.js";
export { POINTER_TYPE, reachOf } from "../../../console/verifier/eventpointers.js";
export { ALL_TIMES, HOUR, MAX_RANGES, OPEN, covers, datesAt, merged, widened } from "../../../console/verifier/eventspans.js";
export { FullSearch as Search, UndecidedError as Undecided } from "../../../console/verifier/eventterms.js";
export { END_OF_TIME, RANKED_FIELDS, SECOND, readTime } from "../../../console/verifier/eventtimes.js";
