// Package watch finds what has changed under a key prefix, from proofs of lists and counts alone. The Python and
// TypeScript clients do the same, and their positions are interchangeable (docs/internals/protocols.md).
//
// # Model
//
// A list shows every key of a range with the record of its newest version, deleted keys too. So it shows each key that
// has changed after a position, and a server cannot leave one out. To list less, a [Watch] remembers the hashes of the
// subtrees that it has seen. The proof of a count shows a range as a few subtrees. The watch skips those that it knows,
// divides a large one by a further count, and lists the small ones.
//
//	w, err := watch.New(prefix, position)
//	for {
//		count := ...                       // the proof of w.Subject(), once the prefix may have changed
//		changes, err := w.Next(ctx, source, count)
//	}
//
// # Invariants
//
//   - All proofs of a round are about one commit.
//   - Changes are ordered by record, then by key, and events then by line. A position is a place in that order.
//   - A position names the root of the log under which it was made. It is refused unless the log still has that root.
package watch
