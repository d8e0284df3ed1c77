// Package tlog is what logs, witnesses and mirrors say to each other over HTTP, in the words of
// C2SP's tlog-witness and tlog-mirror: the bodies of requests and answers, and the log's end.
//
// # Model
//
//	log ── POST add-checkpoint: old size, consistency proof, signed checkpoint ──▶ witness or mirror
//	    ◀─ 200 cosignatures │ 409 the size that it knows │ 403, 404, 422 no ────────
//	log ── POST add-entries: records, 256 at a time, each time with a proof ─────▶ mirror
//	    ◀─ 200 cosignatures │ 202, 409 where to go on ──────────────────────────────
//
// Both sides of a protocol are written against this package, so one spelling serves them.
// The logs may be of any program: checkpoints may have extension lines.
package tlog
