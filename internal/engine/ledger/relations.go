package ledger

import (
	"fmt"

	"graven/internal/engine/base"
	"graven/internal/format/notice"
	"graven/internal/format/record"
	"graven/internal/format/record/retention"
	"graven/internal/format/retain"
)

// Relations finds what a legal hold keeps in other records than those that its scope selects. It remembers what it has
// read, and is for one goroutine.
type Relations struct{ reader *retain.Reader }

// Relations returns those at the view's position.
func (w *View) Relations() (*Relations, error) {
	facts, err := w.Retention()
	if err != nil {
		return nil, err
	}
	reader, err := retain.NewReader(w.Facts(), facts.Classes)
	return &Relations{reader}, err
}

// Describing calls found for the later S3 tags and the file metadata of the version that an op of record seq has put.
// found must not change its op.
func (r *Relations) Describing(seq uint64, op *record.Op, found func(seq uint64, op *record.Op)) error {
	values, err := r.reader.Describing(retain.Use{Seq: seq, Op: op})
	for _, u := range values {
		found(u.Seq, u.Op)
	}
	return err
}

// OwnDates returns the dates that the writer of a file claims for it: that in its media type, and the modification times
// in its metadata. For a batch of events, they are the times that its events may have, and its arrival. If the metadata
// or the batch cannot be read, the error is [base.ErrUnavailable].
func (r *Relations) OwnDates(seq uint64, op *record.Op) ([]retention.Dates, error) {
	dates, unknown, err := r.reader.OwnDates(retain.Use{Seq: seq, Op: op})
	if err == nil && unknown {
		return nil, fmt.Errorf(`%w: the own date of key %q is unknown, because its value or the metadata of its folder cannot be read here; run "%w", `+
			`or "%w" if it is evicted`, base.ErrUnavailable, op.Key, notice.Run("graven check"), notice.Run("graven recall"))
	}
	return dates, err
}

// Owners returns the pseudonyms of the data subjects that later bindings give to a version of a key or a row. There are
// none for a version that was written with a subject. If the keyring or the row cannot be read, the error is [retention.ErrNoKey].
func (r *Relations) Owners(seq uint64, op *record.Op) ([]string, error) {
	o, err := r.reader.OwnersOf(retain.Use{Seq: seq, Op: op})
	if err == nil && o.Unknown {
		return nil, fmt.Errorf(`%w: the data subject of a value of record %d is unknown, because the keyring or the value cannot be read; run "%w"`, retention.ErrNoKey, seq, notice.Run("graven check"))
	}
	return o.Pseudonyms, err
}
