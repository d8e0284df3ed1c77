// Package mirror is a C2SP tlog-mirror: it keeps copies of logs, of any program, shows them to
// everybody as tlog-tiles, and cosigns a checkpoint when it has all that is under it.
//
//	log ── POST /add-checkpoint ──▶ witness, which signs nothing ── logs/<hex>/checkpoint      pending
//	    ── POST /add-entries ─────▶ packages, each with its proof ── copies/<hex>/entries/…    full bundles
//	                                                              ── copies/<hex>/tile/…       derived
//	                                                              ── copies/<hex>/tail         the rest
//	    ◀─ of a Graven vault: its values, by a sync ──────────────── a store
//	    ◀─ cosignatures ──────────────────────────────────────────── copies/<hex>/checkpoint   cosigned
//	reader ── GET /<hex>/checkpoint, /<hex>/tile/… ──▶
//
// <hex> is the SHA-256 of the log's origin. Files are written in the order of the picture, each durable
// before the next, so a crash leaves a beginning of it.
//
// # Invariants
//
//   - cosigned ≤ durable ≤ received ≤ pending, in entries.
//   - No entry is kept that a proof does not show to be under a checkpoint which was pending. All of
//     these are of one history: package witness sees to that, and keeps the evidence of a second.
//   - What is cosigned is the root of the entries that are here, and never a smaller size than before.
//   - Tiles and bundles are hashed again before they leave. Of a log with a damaged bundle nothing
//     more is cosigned.
//   - Nobody who is slow holds a lock.
package mirror
