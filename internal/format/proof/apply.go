package proof

import (
	"fmt"

	"graven/internal/format/merkle"
	"graven/internal/format/record"
	"graven/internal/format/state"
)

// Apply makes the versions that the transaction of record seq wrote the newest of their
// keys. ops are all of its ops, lines their op lines. Each version is held against the one
// before it: prev and n follow from that, and skip leads to a record that may hold version
// j(n). (That it does, only the older versions themselves show.) An error that wraps
// ErrDamaged says that the log contradicts itself; any other is that of the edit. After an
// error the edit holds the versions up to there.
func Apply(edit *state.Edit, seq uint64, ops []record.Op, lines [][]byte) error {
	return applyDigests(edit, seq, ops, merkle.LeafHashes(lines))
}

// applyDigests is [Apply] for op lines that are hashed already.
func applyDigests(edit *state.Edit, seq uint64, ops []record.Op, digests []merkle.Hash) error {
	for i := range ops {
		op := &ops[i]
		if !op.Kind.WritesKey() {
			continue
		}
		l := state.Leaf{Key: op.StoredKey(), Digest: digests[i], Seq: seq, N: op.N, Created: seq, Live: op.Kind == record.OpPut}
		old, there, err := edit.Get(l.Key)
		if err != nil {
			return err
		}
		if op.Prev != old.Seq || op.N != old.N+1 { // of a new key both are 0
			return fmt.Errorf("%w %d: op %d for %s has prev %d and n %d, but the previous version is version %d in record %d",
				ErrDamaged, seq, i, record.FormatSubject(op.Space, op.Key), op.Prev, op.N, old.N, old.Seq)
		}
		if there {
			l.Created = old.Created
		}
		if err := checkLinks(*op, l); err != nil {
			return err
		}
		if err := edit.Put(l); err != nil {
			return err
		}
	}
	return nil
}
