// Internals of the verifier that the client shares. They have no types there, so primitives.d.ts declares them.
export { bytesOf, hex, rawOf, show, textOf } from "../../../console/verifier/bytes.js";
export { quote } from "../../../console/verifier/json.js";
export { LOG, MLDSA, WITNESS, parseKey } from "../../../console/verifier/note.js";
export { SHA256 } from "../../../console/verifier/third_party/noble.js";
