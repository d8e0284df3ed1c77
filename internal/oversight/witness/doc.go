// Package witness is a C2SP tlog-witness: it cosigns checkpoints of logs, of any program, each
// only if a proof shows that the log has grown to it from the one that was cosigned before.
//
//	log ── POST /add-checkpoint ──▶ Witness ── keys/*.skey
//	    ◀─ cosignatures ───────────     └───── logs/<hex>/checkpoint
//	monitor ── GET /<hex>/checkpoint ──▶
//
// # Model
//
// Of each log the witness remembers one thing: the checkpoint that it cosigned last, as a signed
// note with the log's signature and its own. That file is its memory, and it is what monitors get.
// <hex> is the SHA-256 of the log's origin.
//
// # Invariants
//
//   - No cosignature leaves before the checkpoint under it is on the disk, and no monitor sees one
//     before that.
//   - Of a log the look at what was cosigned last, the decision and the write are one step. So no
//     size ever gets two roots, and none is cosigned behind a greater one.
//   - What is found at the start counts if it verifies under the witness's own keys. What does not is
//     refused, for that log alone. It never counts as a log that was not seen yet.
//   - The times of cosignatures of a log never go back.
//   - A log that shows two histories gets no cosignature for the second, and both signed checkpoints
//     are kept, in files that `graven verify` reads.
//
// A mirror takes checkpoints in the same way and signs later: see [Options.Unsigned].
package witness
