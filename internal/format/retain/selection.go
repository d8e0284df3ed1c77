package retain

// A job that concerns few values asks an index which records can have them. The answer is only a proposal: the job reads
// those records from the log, and judges each value as it would in a scan. The rule itself never asks an index.

import (
	"iter"
	"time"

	"graven/internal/format/record"
	"graven/internal/format/record/encryption"
	"graven/internal/format/seqset"
)

// By says what a [Criterion] looks at.
type By int

// The kinds of criteria. Each uses the fields that it names.
const (
	Everything   By = iota
	ByClear         // values in clear text in the blocks of Class
	ByKeyClass      // values under the data keys of Class that are not shredded
	ByDataKey       // values under DataKey
	ByEncryption    // all encrypted values
	ByTable         // writes to the rows and indexes of Table
	ByKey           // the versions of Key in Space, deletes included
	ByPrefix        // likewise, of the keys that begin with Key
	ByValue         // puts and appends of Value
	ByDependence    // values that can have the rules of another record or of a delete
)

// Criterion selects records.
type Criterion struct {
	By      By
	Class   string
	DataKey encryption.KeyID
	Table   int64
	Space   byte
	Key     []byte
	Value   record.ID
	UpTo    uint64 // the last record that it can select; 0 is no limit
}

// Selection selects the records that any of its criteria does.
type Selection []Criterion

// Indexed is a [Log] that can find records without reading the others.
type Indexed interface {
	// Propose returns records from first to last, among which are all that a selection selects.
	Propose(s Selection, first, last uint64) (*seqset.Set, error)
}

// Selected is [Values] for the records that a selection selects. It yields all values of those, and may yield those of
// any other record. In a log that is not [Indexed], it does so for all.
func Selected(log Log, defaultClass string, s Selection, first, last uint64) iter.Seq2[Use, error] {
	index, has := log.(Indexed)
	for _, c := range s {
		has = has && (c.By != Everything || c.UpTo != 0)
	}
	if !has {
		return Values(log, defaultClass, nil, first, last)
	}
	records, err := index.Propose(s, first, last)
	if err != nil {
		return func(yield func(Use, error) bool) { yield(Use{}, err) }
	}
	return ValuesOf(log, defaultClass, nil, records)
}

// ValuesOf is [Values] for a set of records.
func ValuesOf(log Log, defaultClass string, classes map[string]bool, records *seqset.Set) iter.Seq2[Use, error] {
	return func(yield func(Use, error) bool) {
		for seq := range records.All() {
			for u, err := range Values(log, defaultClass, classes, seq, seq) {
				if !yield(u, err) || err != nil {
					return
				}
			}
		}
	}
}

// IsDependent reports whether a value can have the rules of a version in another record: later tags, the metadata of a
// folder, and the receipt of a lane.
func IsDependent(op *record.Op) bool {
	return op.Kind == record.OpPut && op.Space == record.SpaceTags || IsFileMeta(op) || KindOf(op) == LaneOrigin
}

// Horizon returns the last record for which a period may have ended by a time, or 0. The period must not start before its
// record's time. Those times never go back.
func Horizon(log Log, now time.Time, end func(start time.Time) time.Time) (uint64, error) {
	return lastRecord(log, func(seq uint64) (bool, error) {
		at, err := TimeOf(log, seq)
		return !now.Before(end(at)), err
	})
}

// lastRecord returns the last record that is old, or 0. All records before an old one must be old.
func lastRecord(log Log, isOld func(seq uint64) (bool, error)) (uint64, error) {
	old, young := uint64(0), log.Next()
	for young-old > 1 {
		middle := old + (young-old)/2
		if old == 0 { // most vaults are younger than their periods
			middle = 1
		}
		switch is, err := isOld(middle); {
		case err != nil:
			return 0, err
		case is:
			old = middle
		default:
			young = middle
		}
	}
	return old, nil
}
