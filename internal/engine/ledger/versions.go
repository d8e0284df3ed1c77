package ledger

import (
	"iter"
	"slices"

	"graven/internal/format/record"
	"graven/internal/format/retain"
)

// Versions implements [retain.Versions].
func (f factLog) Versions(key []byte, upTo uint64) iter.Seq2[retain.Version, error] {
	return func(yield func(retain.Version, error) bool) {
		for v, err := range f.ledger.Index.History(slices.Concat([]byte{record.SpaceUser}, key), min(upTo, f.next-1)) {
			version := retain.Version{Seq: v.Seq, N: v.N, Live: v.Live}
			if err == nil {
				version.Hidden, err = f.hiddenBy(key, v.N, v.Seq)
			}
			if !yield(version, f.ledger.Damaged(err)) || err != nil {
				return
			}
		}
	}
}

// hiddenBy returns the record that hides version n of a key, or 0. A name that was put before the version existed hides
// nothing from the rule.
func (f factLog) hiddenBy(key []byte, n, written uint64) (uint64, error) {
	v, _, err := f.ledger.Index.At(slices.Concat([]byte{record.SpaceHidden}, retain.HiddenKey(key, n)), f.next-1)
	if err != nil || !v.Live || v.Seq < written {
		return 0, err
	}
	return v.Seq, nil
}
