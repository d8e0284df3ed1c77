package retain

import (
	"cmp"
	"iter"
	"slices"

	"graven/internal/format/record"
	"graven/internal/format/record/retention"
)

// Version is a put or a delete of a user's key.
type Version struct {
	Seq, N uint64
	Live   bool
	// Hidden is the record that deleted this version through S3, or 0.
	Hidden uint64
}

// StandsIn reports whether a version repeats an earlier one that S3 has made current again (docs/format.md §37).
func (v Version) StandsIn() bool { return v.Live && v.N > 1 && v.Hidden == v.Seq }

// Versions is a [Log] that can look up the versions of users' keys, as that of a vault can.
type Versions interface {
	// Versions yields those of a key up to a record, from the newest to the oldest.
	Versions(key []byte, upTo uint64) iter.Seq2[Version, error]
}

// HiddenKey returns the key in [record.SpaceHidden] that hides version n of a key.
func HiddenKey(key []byte, n uint64) []byte { return []byte(retention.VersionScope(key, n).Value) }

// IsCurrent reports whether a value is the present one of its key: the object that S3 shows, or without one the newest
// version, which a get still returns.
func IsCurrent(log Log, u Use) (bool, error) {
	versions, can := log.(Versions)
	if !can || u.userKey() == "" {
		return false, nil
	}
	var newest uint64
	for v, err := range versions.Versions(u.Op.Key, log.Next()-1) {
		newest = cmp.Or(newest, v.Seq)
		switch {
		case err != nil:
			return false, err
		case v.Hidden != 0:
		case v.Live:
			return v.Seq == u.Seq, nil
		default:
			return newest == u.Seq, nil
		}
	}
	return newest == u.Seq, nil
}

// scannedVersions has the versions of some keys, for a verifier whose log cannot look them up.
type scannedVersions struct {
	byKey  map[string][]Version // from the oldest to the newest
	hidden map[string]uint64    // by [HiddenKey], for each of those versions
}

// scanVersions reads the whole log for the versions of some keys.
func scanVersions(log Log, keys map[string]bool) (*scannedVersions, error) {
	s := &scannedVersions{byKey: map[string][]Version{}, hidden: map[string]uint64{}}
	for seq := uint64(1); seq < log.Next(); seq++ {
		line, err := log.Line(seq)
		_, ops, err := opsIn(log, seq, line, err)
		if err != nil {
			return nil, err
		}
		for i := range ops {
			if op := &ops[i]; op.Kind.WritesKey() && op.Space == record.SpaceUser && keys[string(op.Key)] {
				s.byKey[string(op.Key)] = append(s.byKey[string(op.Key)], Version{Seq: seq, N: op.N, Live: op.Kind == record.OpPut})
				s.hidden[string(HiddenKey(op.Key, op.N))] = 0
			}
		}
		for i := range ops {
			s.noteHidden(seq, &ops[i])
		}
	}
	return s, nil
}

func (s *scannedVersions) noteHidden(seq uint64, op *record.Op) {
	if !op.Kind.WritesKey() || op.Space != record.SpaceHidden {
		return
	}
	if op.Kind == record.OpDelete {
		seq = 0
	}
	if _, wanted := s.hidden[string(op.Key)]; wanted {
		s.hidden[string(op.Key)] = seq
	}
}

func (s *scannedVersions) Versions(key []byte, upTo uint64) iter.Seq2[Version, error] {
	return func(yield func(Version, error) bool) {
		for _, v := range slices.Backward(s.byKey[string(key)]) {
			if v.Hidden = s.hidden[string(HiddenKey(key, v.N))]; v.Seq <= upTo && !yield(v, nil) {
				return
			}
		}
	}
}
