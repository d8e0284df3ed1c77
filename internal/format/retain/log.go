package retain

import (
	"bytes"
	"fmt"
	"iter"
	"time"

	"graven/internal/format/record"
	"graven/internal/format/record/encryption"
)

// Fact is a version of a fact. The zero Seq means that the key was never written.
type Fact struct {
	Key   string
	Seq   uint64
	Live  bool
	Value record.ID
}

// Log is a ledger up to some record. All that it returns must have been verified. Its facts include the keys of time
// stamps; see [IsInput].
type Log interface {
	// Next returns the number of the record that follows.
	Next() uint64
	// Fact returns the newest version of a fact.
	Fact(key string) (Fact, error)
	// Facts yields the newest version of each fact with a prefix, deleted ones included, in the order of keys.
	Facts(prefix string) iter.Seq2[Fact, error]
	// FirstFact returns the first of those whose key is not before from, or the zero value.
	FirstFact(prefix, from string) (Fact, error)
	// History yields the versions of a fact, from the newest to the oldest.
	History(key string) iter.Seq2[Fact, error]
	// Value returns the value of a live fact.
	Value(f Fact) ([]byte, error)
	// Line returns a record.
	Line(seq uint64) ([]byte, error)
	// Ops returns the ops of a transaction.
	Ops(seq uint64) ([]record.Op, error)
}

// NoteOf returns the value of a live fact.
func NoteOf(log Log, f Fact) (Note, error) {
	text, err := log.Value(f)
	if err != nil {
		return Note{}, fmt.Errorf("the fact %q: %w", f.Key, err)
	}
	n, err := ParseNote(text)
	if err != nil {
		return n, breach("the fact %q: %v", f.Key, err)
	}
	return n, nil
}

// TimeOf returns the time of a record.
func TimeOf(log Log, seq uint64) (time.Time, error) {
	line, err := log.Line(seq)
	if err != nil {
		return time.Time{}, err
	}
	f, err := record.ParseFrame(line)
	return f.Time, err
}

// first returns the first fact with a prefix, or the zero value.
func first(log Log, prefix string) (Fact, error) { return log.FirstFact(prefix, prefix) }

// MarkerOf returns the newest version of a data key's marker, and what it says. The version is deleted if the key was
// shredded, and the zero value if the key was never used.
func MarkerOf(log Log, id encryption.KeyID) (DataKey, Fact, error) {
	f, err := first(log, MarkerPrefix+id.String()+"/")
	if err != nil || f.Seq == 0 {
		return DataKey{}, f, err
	}
	b, err := ParseMarker(f.Key)
	return b, f, err
}

// Use is a value in the log, with all that decides how long it is kept.
type Use struct {
	Seq       uint64
	Time      time.Time
	Op        *record.Op
	Class     string
	Pseudonym string // empty or [NoSubject] if it has none
	Share     Share
}

// Uses yields the values under a data key and its shares of batches, from the newest record to the oldest.
func Uses(log Log, b DataKey) iter.Seq2[Use, error] {
	name := b.ID.Name()
	named, wide := []byte(`"enc":"`+name+`"`), []byte(`,"wide":{`) // a record has one spelling
	return func(yield func(Use, error) bool) {
		end := log.Next()
		for marker, err := range log.History(b.Marker()) {
			var shares []Use
			last := min(end-1, marker.Seq+Window)
			if err == nil && marker.Live && b.Pseudonym != NoSubject {
				shares, err = sharesUnder(log, b, marker.Seq+1, last)
			}
			if err != nil {
				yield(Use{}, err)
				return
			}
			for seq := last; marker.Live && seq > marker.Seq; seq-- {
				for ; len(shares) > 0 && shares[len(shares)-1].Seq == seq; shares = shares[:len(shares)-1] {
					if !yield(shares[len(shares)-1], nil) {
						return
					}
				}
				line, err := log.Line(seq)
				if err == nil && !bytes.Contains(line, named) && (seq != marker.Seq+1 || !bytes.Contains(line, wide)) {
					continue
				}
				at, ops, err := opsIn(log, seq, line, err)
				if err != nil {
					yield(Use{}, err)
					return
				}
				for i := range ops {
					if ops[i].Enc == name && !yield(Use{Seq: seq, Time: at, Op: &ops[i], Class: b.Class, Pseudonym: b.Pseudonym}, nil) {
						return
					}
				}
			}
			end = marker.Seq
		}
	}
}

// opsIn returns the time and the ops of a line that was read with the given error. Other records have no ops.
func opsIn(log Log, seq uint64, line []byte, err error) (time.Time, []record.Op, error) {
	if err != nil {
		return time.Time{}, nil, err
	}
	f, err := record.ParseFrame(line)
	if err != nil || f.Kind != record.KindTx || f.V != record.Version {
		return f.Time, nil, err
	}
	ops, err := log.Ops(seq)
	return f.Time, ops, err
}
