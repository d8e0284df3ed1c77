package changes

import (
	"errors"
	"fmt"

	"graven/internal/engine/ledger"
	"graven/internal/format/record/retention"
	"graven/internal/sql/proven"
)

// A State is the content of a row or a definition on one side of a change. The zero value means that
// the row or definition did not exist.
type State struct {
	// Fields are a row's columns, in the order of its table at that time.
	Fields []Field
	// Lines has one line for each column of a row, or for each part of a definition.
	Lines []string
	// Problem says why a row's content is not available.
	Problem string
}

// Detail resolves c and reads its content before and after the change. An [Unknown] change has none.
func (d *Decoder) Detail(c *Change) (before, after State, err error) {
	if err := d.Resolve(c); err != nil || c.Object == Unknown {
		return before, after, err
	}
	if c.Object != Row {
		return State{Lines: c.was.lines()}, State{Lines: c.now.lines()}, nil
	}
	if before, err = d.row(c.was, c.Before); err == nil {
		after, err = d.row(c.now, c.After)
	}
	return before, after, err
}

func (d *Decoder) row(table *definition, e *ledger.Entry) (State, error) {
	if e == nil {
		return State{}, nil
	}
	if e.Size > MaxDocument {
		return unavailable("the row of record %d has %d bytes, and the limit for showing it is %d; read it with graven sql", e.Seq, e.Size, MaxDocument), nil
	}
	text, err := d.source.Bytes(*e)
	if isUnreadable(err) {
		return unavailable("the row of record %d cannot be read: %v", e.Seq, whyUnreadable(err)), nil
	}
	if err != nil {
		return State{}, err
	}
	values, err := table.rows.Row(text)
	if err != nil {
		return unavailable("the row of record %d cannot be decoded: %v", e.Seq, err), nil
	}
	var s State
	for i, value := range values {
		f := table.Columns[i].field(value)
		s.Fields = append(s.Fields, f)
		s.Lines = append(s.Lines, proven.Quote(f.Column)+" = "+f.Literal())
	}
	return s, nil
}

func unavailable(format string, args ...any) State {
	problem := fmt.Sprintf(format, args...)
	return State{Lines: []string{"(" + problem + ")"}, Problem: problem}
}

// isUnreadable reports whether an error says that an encrypted row is intact, but that its key is gone.
func isUnreadable(err error) bool {
	return errors.Is(err, retention.ErrErased) || errors.Is(err, retention.ErrNoKey)
}

// whyUnreadable returns the cause of such an error without the stored key.
func whyUnreadable(err error) error {
	if erased, is := errors.AsType[*retention.ErasedError](err); is {
		return erased
	}
	return retention.ErrNoKey
}
