package ledger

// A search finds data keys by their markers. A few records name them faster than the list of all markers does.

import (
	"bytes"
	"cmp"
	"fmt"
	"maps"
	"slices"

	"graven/internal/engine/base"
	"graven/internal/format/retain"
	"graven/internal/format/seqset"
	"graven/internal/storage/valueindex"
)

// MarkedKey is a data key with the newest version of its marker.
type MarkedKey struct {
	retain.DataKey
	Seq      uint64 // of that version
	Shredded bool
}

func markedKeyOf(f retain.Fact) (MarkedKey, error) {
	key, err := retain.ParseMarker(f.Key)
	if err != nil {
		return MarkedKey{}, fmt.Errorf("%w: the fact %q: %w", base.ErrDamaged, f.Key, err)
	}
	return MarkedKey{DataKey: key, Seq: f.Seq, Shredded: !f.Live}, nil
}

// allKeys returns all that the log has marked, in the order of their ids.
func (s *Search) allKeys() ([]MarkedKey, error) {
	if s.dataKeys != nil {
		return slices.Clone(s.dataKeys), nil
	}
	all := []MarkedKey{}
	for f, err := range s.Facts(retain.MarkerPrefix) {
		if err = cmp.Or(err, s.ctx.Err()); err != nil {
			return nil, err
		}
		key, err := markedKeyOf(f)
		if err != nil {
			return nil, err
		}
		all = append(all, key)
	}
	s.dataKeys = all
	return slices.Clone(all), nil
}

// KeysOf returns the data keys of those of some markers that the log has.
func (s *Search) KeysOf(markers []string) (keys []MarkedKey, err error) {
	for _, marker := range markers {
		f, err := s.Fact(marker)
		if err = cmp.Or(err, s.ctx.Err()); err != nil {
			return nil, err
		}
		if f.Seq == 0 {
			continue
		}
		key, err := markedKeyOf(f)
		if err != nil {
			return nil, err
		}
		keys = append(keys, key)
	}
	return keys, nil
}

// keysMarkedBy returns at least the data keys whose markers some transactions put or delete, in the order of their ids.
func (s *Search) keysMarkedBy(records *seqset.Set) ([]MarkedKey, error) {
	const few, shareOfLog = 8, 256
	if uint64(records.Len()) > max(few, s.next/shareOfLog) {
		return s.allKeys()
	}
	markers := map[string]bool{}
	for seq := range records.All() {
		ops, err := s.Ops(seq)
		if err = cmp.Or(err, s.ctx.Err()); err != nil {
			return nil, err
		}
		for i := range ops {
			if retain.IsFact(&ops[i]) && bytes.HasPrefix(ops[i].Key, []byte(retain.MarkerPrefix)) {
				markers[string(ops[i].Key)] = true
			}
		}
	}
	return s.KeysOf(slices.Sorted(maps.Keys(markers)))
}

// LiveKeys returns the data keys of a class that are not shredded, and that a record from first to last may have used.
func (s *Search) LiveKeys(class string, first, last uint64) ([]MarkedKey, error) {
	created := s.next // a class gets keys only once it has rules
	for f, err := range s.History(retain.ClassPrefix + class) {
		if err != nil {
			return nil, err
		}
		created = f.Seq
	}
	if first = max(first, created); first > last {
		return nil, nil
	}
	var records seqset.Set
	if err := s.Index.Records([]valueindex.Term{valueindex.MarksKeyOf(class)}, first-min(first, retain.Window), last, records.Add); err != nil {
		return nil, malformed(err)
	}
	keys, err := s.keysMarkedBy(&records)
	return slices.DeleteFunc(keys, func(key MarkedKey) bool { return key.Class != class || key.Shredded || key.Seq+retain.Window < first }), err
}

// KeysShreddedAfter returns the data keys that were shredded after a record.
func (s *Search) KeysShreddedAfter(seq uint64) ([]MarkedKey, error) {
	var records seqset.Set
	for f, err := range s.History(retain.ErasureKey) {
		if err != nil {
			return nil, err
		}
		if f.Seq <= seq {
			break
		}
		records.Add(f.Seq)
	}
	keys, err := s.keysMarkedBy(&records)
	return slices.DeleteFunc(keys, func(key MarkedKey) bool { return !key.Shredded || key.Seq <= seq }), err
}
