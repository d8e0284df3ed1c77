package immudb

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"math"

	"graven/internal/ingest"
)

// ErrOccupied means that a key or a table of the vault is in the way.
var ErrOccupied = errors.New("the vault has other data there")

// MaxPrefix is the length of the longest [Options.Prefix] in bytes.
const MaxPrefix = 256

// Scratch is an empty temporary file. It grows by 32 bytes for each transaction of the source.
type Scratch interface {
	io.Writer
	io.ReaderAt
}

// Options say where the data goes, and what is known about the source.
type Options struct {
	Keys    Keys
	Tables  *ingest.DB
	Scratch Scratch

	Prefix    string // is put before each key; one source is imported under each prefix
	Schema    string // of the tables; empty means that of earlier runs, or else "public"
	Overwrite bool   // replace values that did not come from this source, instead of stopping
	Saved     *State // a state that the user has saved earlier; may be nil

	// Progress is called for each transaction, first while checking and then while importing. It may be nil.
	Progress func(importing bool, tx, last uint64)
}

// run is the state of one call of [Run].
type run struct {
	Options
	source *Source
	keys   *keyWriter
	tables *tableWriter
	at     *cursor // the newest commit; zero before the first
	report *Report
}

// Run imports what the source has committed since the last run. After an error, everything that was committed is part
// of the verified chain, and another run resumes after it.
func Run(ctx context.Context, source *Source, o Options) (*Report, error) {
	r := &run{Options: o, source: source}
	if r.Progress == nil {
		r.Progress = func(bool, uint64, uint64) {}
	}
	if err := r.resume(ctx); err != nil {
		return nil, err
	}
	// The state is read after the cursors, so that a concurrent run cannot make the source look rolled back.
	state, err := source.state(ctx)
	if err != nil {
		return nil, err
	}
	r.report = &Report{Source: source.address.String(), State: state, SavedState: o.Saved, Entries: Counts{}, Totals: r.at.Totals, Findings: []Finding{}}
	if r.at.Header.ID > 0 {
		r.report.Resumed = &State{r.at.Header.ID, r.at.Hash}
	}
	truncatedTo, err := r.survey(ctx)
	if err == nil {
		err = r.importAll(ctx, truncatedTo)
	}
	if err != nil {
		return nil, err
	}
	r.report.Tables = r.tables.catalog.names()
	return r.report, nil
}

func (r *run) resume(ctx context.Context) (err error) {
	var ofKeys, ofTables *cursor
	if r.keys, ofKeys, err = openKeys(ctx, r.source, r.Options); err != nil {
		return err
	}
	if r.tables, ofTables, err = openTables(ctx, r.source, r.Options); err != nil {
		return err
	}
	if r.keys.bindings, err = r.Tables.Bindings(ctx); err != nil {
		return err
	}
	r.tables.bindings, r.keys.warn = r.keys.bindings, r.Tables.Warnf
	if r.at = ofKeys; ofTables.after(ofKeys) {
		r.at = ofTables
	}
	return nil
}

// next returns the first transaction that is not completely imported.
func (r *run) next() uint64 {
	if r.at.complete() {
		return r.at.Header.ID + 1
	}
	return r.at.Header.ID
}

// importAll is the second pass.
func (r *run) importAll(ctx context.Context, truncatedTo uint64) error {
	hashes := bufio.NewReader(io.NewSectionReader(r.Scratch, 0, math.MaxInt64))
	return r.source.scan(ctx, r.next(), r.report.State.Tx, func(t *transaction) error {
		var checked Hash
		if _, err := io.ReadFull(hashes, checked[:]); err != nil {
			return fmt.Errorf("reading the temporary file: %w", err)
		}
		if t.hash != checked {
			return altered("transaction %d has changed since the chain was checked", t.Header.ID)
		}
		if t.withheld == Truncated && t.Header.ID > truncatedTo {
			return unexplainedLoss(t.Header.ID)
		}
		r.Progress(true, t.Header.ID, r.report.State.Tx)
		for r.next() == t.Header.ID {
			if err := r.commitPart(ctx, t); err != nil {
				return err
			}
		}
		return nil
	})
}

// commitPart commits as many of the remaining entries of t as fit into one transaction of the vault.
func (r *run) commitPart(ctx context.Context, t *transaction) error {
	c := &cursor{Version: cursorVersion, Database: r.source.address.Database, Hash: t.hash, Header: t.Header, Entries: []evidence{}}
	if r.at.Header.ID == t.Header.ID {
		c.First = r.at.done()
	}
	commit := r.keys.commit
	if c.First < len(t.Entries) && t.Entries[c.First].Key[0] == spaceSQL {
		commit = r.tables.commit
	}
	// The data and the cursor are one transaction. A crash leaves both or neither.
	if err := commit(ctx, t, c, r.at.Totals); err != nil {
		return err
	}
	r.at = c
	r.report.add(c)
	return nil
}
