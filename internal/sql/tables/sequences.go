package tables

import (
	"encoding/json"
	"errors"
	"fmt"

	"graven/internal/sql/sqlstate"
	"graven/internal/sql/types"
)

// Sequence gives numbers that nobody else gets.
type Sequence struct {
	Number    int64  `json:"sequence"`
	Name      string `json:"name"`
	Type      string `json:"type"`
	Start     int64  `json:"start,string"`
	Increment int64  `json:"increment,string"`
	Min       int64  `json:"min,string"`
	Max       int64  `json:"max,string"`
	// Table and Column are the numbers of the column that it is for, and goes with; 0: none.
	Table   int64  `json:"table,omitempty"`
	Column  int    `json:"column,omitempty"`
	Comment string `json:"comment,omitempty"`
}

func (q *Sequence) Key() []byte { return DocKey(SequencePrefix, q.Name) }

func (q *Sequence) CounterKey() []byte { return fmt.Appendf(nil, "%s%d ", CounterPrefix, q.Number) }

// SequenceOf finds the sequence of a column; nil: it has none.
func (c *Catalog) SequenceOf(t *Table, column int) *Sequence {
	for _, q := range c.SequencesOf(t) {
		if q.Column == column {
			return q
		}
	}
	return nil
}

func (q *Sequence) Typ() types.Type {
	t, _ := types.Named(q.Type)
	return t
}

// TableNumbered finds a table by its number or its identity; nil: there is none.
func (c *Catalog) TableNumbered(n int64) *Table { return Numbered[*Table](c, n) }

// Take takes up to n numbers from the counter, and says how many those are.
func (q *Sequence) Take(r *Reader, n int64) (first, taken int64, err error) {
	it, there, err := r.Get(q.CounterKey())
	first = q.Start
	up, ended := q.Increment > 0, false
	if err == nil && there {
		var text []byte
		var last int64
		if text, err = r.Text(it); err == nil {
			err = json.Unmarshal(text, &last)
		}
		first = last + q.Increment
		ended = (first > last) != up // it went around
	}
	switch {
	case err != nil:
		return 0, 0, err
	case up && (ended || first > q.Max):
		return 0, 0, sqlstate.New(sqlstate.SequenceLimit, "nextval: reached maximum value of sequence %q (%d)", q.Name, q.Max)
	case !up && (ended || first < q.Min):
		return 0, 0, sqlstate.New(sqlstate.SequenceLimit, "nextval: reached minimum value of sequence %q (%d)", q.Name, q.Min)
	}
	first = min(max(first, q.Min), q.Max) // the bounds may be others than when it was set
	room := uint64(q.Max-first) / uint64(q.Increment)
	if !up {
		room = uint64(first-q.Min) / uint64(-q.Increment)
	}
	taken = 1 + int64(min(room, uint64(n-1)))
	return first, taken, q.Save(r, first+(taken-1)*q.Increment)
}

// Save writes the last number that was taken.
func (q *Sequence) Save(r *Reader, last int64) error {
	was := r.Changes
	err := r.Put(q.CounterKey(), fmt.Append(nil, last), false)
	r.Changes = was // no table has it: what was made of their rows still holds
	return err
}

// Renew writes the sequence's document again, as it is: numbers that were taken before are not to be given any more.
func (q *Sequence) Renew(r *Reader) error {
	it, _, err := r.Get(q.Key())
	if err != nil {
		return err
	}
	text, err := r.Text(it)
	if err != nil {
		return err
	}
	return r.Put(q.Key(), text, false)
}

// Restart lets a sequence begin anew, when the transaction is committed.
func (q *Sequence) Restart(r *Reader) error {
	return errors.Join(q.Renew(r), r.Put(q.CounterKey(), nil, true))
}
