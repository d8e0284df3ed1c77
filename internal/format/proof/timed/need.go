package timed

import (
	"bytes"
	"errors"
	"fmt"
	"slices"

	"graven/internal/format/proof"
	"graven/internal/format/record"
)

// Need is what it takes to date a claim.
type Need struct {
	// Seq is a record that the dated checkpoint must cover.
	Seq uint64
	// Op is the op line of a version that record Seq is said to have written, or nil. The support then proves that op.
	Op []byte
	// Current is set for an absence, a list or a count of the newest state. No stamp can cover that state, because the
	// stamp's own record follows it. The support then shows the same result in the last dated state.
	Current bool

	keys *record.RangeSubject // what the support lists or counts; nil if it does neither
	what string
}

// NeedOf returns what it takes to date the claim of a verified proof.
func NeedOf(r *proof.Result) Need {
	switch c := r.Claim().(type) {
	case proof.RecordProven:
		return recordNeed(c.Seq)
	case proof.OpProven:
		return recordNeed(c.Seq)
	case proof.Signed:
		return recordNeed(c.Seq)
	case proof.Handover:
		return recordNeed(c.Seq)
	case proof.Consistent:
		return Need{Seq: c.Size - 1, what: fmt.Sprintf("the log up to record %d", c.Size-1)}
	case proof.Transition:
		commit, _ := r.Commit()
		return Need{Seq: commit.Seq, what: fmt.Sprintf("the group that begins with record %d", c.Size)}
	case proof.Present:
		return versionNeed(proof.Version{Seq: c.Seq, N: c.N, Live: true, Op: c.Op})
	case proof.Absent:
		n := absenceNeed(c.Space, c.Key, 0)
		n.Seq = c.Seq
		return n
	case proof.Past:
		if c.Version.N == 0 {
			return absenceNeed(c.Space, c.Key, c.At)
		}
		return versionNeed(c.Version)
	case proof.History:
		if len(c.Versions) == 0 {
			return absenceNeed(c.Space, c.Key, c.At)
		}
		n := versionNeed(c.Versions[0]) // the proof has the records of all older versions
		if len(c.Versions) > 1 {
			n.what = fmt.Sprintf("each of the %d versions shown", len(c.Versions))
		}
		return n
	case proof.Listed:
		return rangeNeed(c.Subject, c.At, "which has the listed keys and values")
	case proof.Counted:
		return rangeNeed(c.Subject, c.At, "which has this count")
	}
	return recordNeed(r.Checkpoint().Size - 1) // any claim rests on these records
}

func recordNeed(seq uint64) Need { return Need{Seq: seq, what: fmt.Sprint("record ", seq)} }

func versionNeed(v proof.Version) Need {
	what := fmt.Sprintf("version %d of the key, in record %d,", v.N, v.Seq)
	if !v.Live {
		what = fmt.Sprintf("the deletion of the key, in record %d,", v.Seq)
	}
	return Need{Seq: v.Seq, Op: v.Op, what: what}
}

// absenceNeed is supported by an empty list. A proof of the past would not do, because it rests on the newest state.
func absenceNeed(space byte, key []byte, at uint64) Need {
	keys := &record.RangeSubject{Space: space, Prefix: key, At: at}
	if len(key) < record.MaxKey {
		keys.To = append(slices.Clip(key), 0)
	}
	return Need{Seq: at, Current: at == 0, keys: keys, what: "in which the key has no value"}
}

func rangeNeed(keys record.RangeSubject, at uint64, what string) Need {
	if at > 0 { // the proof has the commit record of that state
		return Need{Seq: at, what: what}
	}
	return Need{Current: true, keys: &keys, what: what}
}

// Support returns the subject of the support for a dated checkpoint of some size, or "" if the claim needs none. op is
// the position of [Need.Op] in its transaction.
func (n Need) Support(r *proof.Result, size, op uint64) string {
	switch {
	case n.Op != nil:
		return fmt.Sprintf(`op:{"seq":%d,"op":%d}`, n.Seq, op)
	case n.keys == nil:
		return ""
	}
	keys := *n.keys
	if n.Current {
		keys.At = size - 1
	}
	if _, counts := r.Claim().(proof.Counted); counts {
		return "count:" + keys.Format()
	}
	return "list:" + keys.Format()
}

// ErrChanged means that an absence, a list or a count differs between the newest state and the dated one.
var ErrChanged = errors.New("the result has changed since the dated checkpoint")

// Dated says what a time is about.
type Dated struct {
	// What names it in English, as the subject of "existed at".
	What string
	// Size is that of the dated checkpoint.
	Size uint64
	// State is the commit record whose state is dated, for an absence, a list or a count. Otherwise it is 0.
	State uint64
}

// dated checks that a claim lies within the first size records. support is nil or verified.
func dated(r, support *proof.Result, size uint64) (Dated, error) {
	n := NeedOf(r)
	if n.Seq >= size {
		return Dated{}, fmt.Errorf("%w: the claim depends on record %d, but the dated checkpoint covers only %d records", proof.ErrProof, n.Seq, size)
	}
	var op proof.OpProven
	have := ""
	if support != nil {
		op, _ = support.Claim().(proof.OpProven)
		have = support.Subject()
	}
	if want := n.Support(r, size, op.Number); have != want {
		return Dated{}, fmt.Errorf("%w: the support is about %q, expected %q", proof.ErrProof, have, want)
	}
	if !bytes.Equal(op.Line, n.Op) {
		return Dated{}, fmt.Errorf("%w: record %d did not write the version that the log's state attributes to it", proof.ErrProof, n.Seq)
	}
	state := r
	if n.keys != nil {
		if state = support; !sameResult(r.Claim(), support.Claim()) {
			return Dated{}, fmt.Errorf("%w: %w", proof.ErrProof, ErrChanged)
		}
	}
	switch state.Claim().(type) {
	case proof.Listed, proof.Counted:
		commit, _ := state.Commit()
		return Dated{What: fmt.Sprintf("the state after record %d, %s,", commit.Seq, n.what), Size: size, State: commit.Seq}, nil
	}
	return Dated{What: n.what, Size: size}, nil
}

// sameResult compares a claim with the list or count that [Need.Support] names for it.
func sameResult(claim, support proof.Claim) bool {
	if counted, ok := claim.(proof.Counted); ok {
		return counted.Live == support.(proof.Counted).Live
	}
	now, _ := claim.(proof.Listed) // empty for an absence
	then := support.(proof.Listed)
	return now.More == then.More && slices.EqualFunc(now.Entries, then.Entries, func(a, b proof.Present) bool {
		return a.Seq == b.Seq && bytes.Equal(a.Op, b.Op)
	})
}
