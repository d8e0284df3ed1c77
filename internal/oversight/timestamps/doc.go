// Package timestamps has a vault's records stamped by RFC 3161 authorities, renews those stamps, and builds RFC 4998
// evidence records from them.
//
// # Model
//
// One token covers a range of records through a hash tree with two levels. The lower trees are pages of about
// 2,048 objects. The upper tree is over the roots of the pages, and its leaves are stored with the token. So the
// evidence for one value needs one page for each of its tokens, however large the vault is.
//
//	kind            an object is                                      its pages are
//	initial         a group of log lines, a value, the checkpoint     computed from the log again
//	stamp renewal   the tokens of one chain                           stored
//	hash renewal    an initial object, with all its earlier chains    stored, because values can be disposed of
//
// Everything is written by ordinary transactions, after the authority has answered. The committer never waits for an
// authority, and a cluster needs nothing special. docs/format.md §29 has the formats.
//
// # Invariants
//
//   - The initial stamps cover the log from record 0, without gaps or overlaps.
//   - A token is stored only after it was verified, and together with its table. A crash loses at most one answer.
//   - A page of a renewal depends only on the log and on earlier renewals, so any later run can use it.
//   - Nothing here reads plaintext, so no data key is needed.
//
// # Example
//
//	stamper := timestamps.New(vault, timestamps.Options{})
//	_, err := stamper.Set(ctx, settings, retention.Change{Actor: "admin"})
//	report, err := stamper.Stamp(ctx)
//	file, err := stamper.Evidence(ctx, entry.Seq, entry.Value)
package timestamps
