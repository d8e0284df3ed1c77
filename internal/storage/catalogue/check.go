package catalogue

import (
	"bytes"
	"context"
	"errors"
	"fmt"

	"graven/internal/storage/segment"
)

// Fault is a file of the catalogue that a startup would use, and that is wrong.
type Fault struct {
	File string // relative to the vault's folder
	What string
}

// Error implements error.
func (f *Fault) Error() string { return f.File + ": " + f.What }

// Scrub verifies the checksums of the files in use. It returns a [*Fault] for the first that is damaged or unreadable.
func Scrub(s Source) error {
	files := s.openChain()
	defer files.close()
	return files.scrub()
}

func (c chain) scrub() error {
	for _, f := range c {
		err := f.Check(func(damage error) error { return damage })
		if d, is := errors.AsType[*segment.DamageError](err); is {
			return &Fault{f.name(), fmt.Sprintf("offset %d: expected %s, found %s", d.Offset, d.Want, d.Got)}
		}
		if err != nil {
			return &Fault{f.name(), err.Error()}
		}
	}
	return nil
}

// Check is [Scrub], and also compares every row with the log. Other errors than a [*Fault] are those of the log or of ctx.
func Check(ctx context.Context, s Source) error {
	files := s.openChain()
	defer files.close()
	if err := files.scrub(); err != nil {
		return err
	}
	totals := Totals{}
	for _, f := range files {
		if err := s.compare(ctx, f, totals); err != nil {
			return err
		}
	}
	return nil
}

// compare requires that a file has the rows of its records and no others. It adds their blocks to totals.
func (s Source) compare(ctx context.Context, f *file, totals Totals) error {
	var expected uint64
	hasAll := func(rows []segment.Row) bool {
		for _, want := range rows {
			got, found, _ := chain{f}.find(want.Key) // a row that cannot be read is not found
			if !found || got.Seq != want.Seq || !bytes.Equal(got.Value, want.Value) {
				return false
			}
		}
		expected += uint64(len(rows))
		return true
	}
	for e, err := range s.Log.Blocks(f.from, f.to) {
		if err := errors.Join(err, ctx.Err()); err != nil {
			return err
		}
		if rows, err := rowsOf([]Entry{e}, totals); err != nil || !hasAll(rows) {
			return &Fault{f.name(), fmt.Sprintf("the file does not have the block of record %d as the log has it", e.Seq)}
		}
	}
	if !hasAll(totals.rows()) || f.Rows() != expected {
		return &Fault{f.name(), "the file has other blocks or totals than the log"}
	}
	return nil
}
