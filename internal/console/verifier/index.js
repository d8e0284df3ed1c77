// index.d.ts describes these. In all modules, § refers to Graven's docs/format.md.
export { ProofError, idOf } from "./bytes.js";
export { Memory } from "./memory.js";
export { Tree, leafHash } from "./merkle.js";
export { openCheckpoint } from "./note.js";
export { parseRecord, wideOps } from "./record.js";
export { subjects } from "./subject.js";
export { originOf, verify } from "./verify.js";
