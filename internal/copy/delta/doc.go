// Package delta is the sync protocol, which keeps a mirror equal to its source byte for byte.
//
// The mirror states its [Position], and the source writes a delta: the log lines, values and proofs that the mirror lacks.
// The mirror accepts only what a signed checkpoint covers, and keeps the evidence of a fork. An interrupted delta resumes
// at the byte where it ended. docs/format.md §22 specifies both formats.
//
//	report, err := delta.Sync(ctx, delta.SourceOf(v), delta.NewMirror(store, "copy", delta.Options{}))
package delta
