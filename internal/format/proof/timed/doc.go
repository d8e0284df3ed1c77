// Package timed reads, writes and verifies time proofs: an ordinary proof together with a time stamp, an anchor, or both.
//
// # Model
//
// A stamp or an anchor is about an older checkpoint of the vault, the dated checkpoint. A time proof ties a claim to it:
//
//	claim ◀─ proof ── signed checkpoint ── consistency path ──▶ dated checkpoint ◀── stamp or anchor
//	         support ─┘
//
// A proof of a key rests on the newest state, which the log computed after the dated checkpoint. That state could name
// any old record as the key's author. So such a claim needs a support: a second proof, under the same checkpoint, that
// finds the operation or an equal state inside the dated records. [NeedOf] says what each claim needs.
//
// # Invariants
//
//   - A time is available only from [Result.CheckStamp] and [Result.CheckAnchor], and only with what it dates.
//   - A time is an upper bound. It never shows that something was still current then.
//   - Only the newest checkpoint must be signed by a known key, so a time proof outlives handovers of the log's key.
//   - A file has exactly one valid encoding (docs/format.md §30).
//
// # Example
//
//	result, err := timed.Verify(verifier, file)
//	err = result.CheckSubject("contracts/17")
//	stamp, err := result.CheckStamp(roots, time.Now())
//	fmt.Println(stamp.What, "existed at", stamp.Time)
package timed
