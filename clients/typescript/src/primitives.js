// Internals of the verifier that the client shares. They have no types there, so primitives.d.ts declares them.
export { Reader, base64, bytesOf, hex, native, rawOf, show, textOf } from "../../../internal/console/verifier/bytes.js";
export { quote } from "../../../internal/console/verifier/json.js";
export { LOG, MLDSA, WITNESS, parseKey } from "../../../internal/console/verifier/note.js";
export { leavesOf } from "../../../internal/console/verifier/range.js";
export { readClosed, readLeaf, readWord } from "../../../internal/console/verifier/state.js";
export { SHA256 } from "../../../internal/console/verifier/third_party/noble.js";
export { ErasedKeys } from "../../../internal/console/verifier/erasedlines.js";
export { FullKey, MAX_LINES } from "../../../internal/console/verifier/sealedlines.js";
export { MAX_BATCH, countErased, hasSealedLines, nanosOf, othersOf, readBatch, spellTime } from "../../../internal/console/verifier/eventbatch.js";
export { isShared } from "../../../internal/console/verifier/eventtype.js";
export { unpack } from "../../../internal/console/verifier/eventgzip.js";
export { EventLine } from "../../../internal/console/verifier/eventlines.js";
export { NewestFirst, detached, stepsOf, withAliases } from "../../../internal/console/verifier/eventpages.js";
export { POINTER_TYPE, reachOf } from "../../../internal/console/verifier/eventpointers.js";
export { ALL_TIMES, HOUR, MAX_RANGES, OPEN, covers, datesAt, merged, widened } from "../../../internal/console/verifier/eventspans.js";
export { FullSearch as Search, UndecidedError as Undecided } from "../../../internal/console/verifier/eventterms.js";
export { END_OF_TIME, RANKED_FIELDS, SECOND, readTime } from "../../../internal/console/verifier/eventtimes.js";
