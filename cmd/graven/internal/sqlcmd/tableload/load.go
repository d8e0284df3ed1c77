// Package tableload loads a CSV, TSV or JSON Lines file into an SQL table, and can resume.
//
// [Prepare] reads the whole file once and writes nothing. It matches the file's columns with the
// table's, or designs a new table, and finds how each column spells its numbers and dates. A value
// with two readings is an error that names the flag of graven load that settles it.
//
// [Load.Check] inserts all rows in a transaction that cannot commit, so the table's own constraints judge them.
//
// [Load.Run] then commits the rows in batches. Each transaction also updates a row of the table
// graven_loads with the number of rows loaded so far and a SHA-256 hash of their values. So the
// position and the rows never disagree, whenever the process ends. A later load into the same table
// skips the rows that have this hash. The hash is of values, not of bytes: the file may be corrected
// after the last loaded row, or saved again in another form.
//
//	load, err := tableload.Prepare(ctx, session, data, tableload.Options{Table: "orders", Source: "/data/orders.csv"})
//	err = load.Check(ctx)
//	result, err := load.Run(ctx)
package tableload

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"graven/cmd/graven/internal/sqlcmd/tabular"
	"graven/internal/sql"
	"graven/internal/sql/sqlstate"
	"graven/internal/sql/syntax"
	"graven/internal/util/slicex"
)

// Options of a load. Most are the flags of graven load.
type Options struct {
	tabular.Options
	Table  string // as in SQL
	Source string // the file's absolute path; empty: it has none

	Create bool
	Key    []string // the primary key of a new table
	Types  []string // COLUMN=TYPE; for a table that exists, it confirms the type

	Class         string // the encrypted retention class of a new table; a table that exists must have it
	SubjectColumn string // likewise, the column that names each row's data subject

	Nulls     []string // texts that mean NULL
	Decimal   string   // point or comma
	DateOrder string   // dmy, mdy or ymd
	Round     bool     // numbers and seconds may be rounded to what their column keeps
	FirstYear int      // of the hundred that two-digit years are in
	TimeZone  string   // of timestamps without an offset

	Again  bool // load every row, whatever was loaded before
	Resume bool // skip the rows that a completed load of another file has brought

	Writer Writer // nil: the session that examines the table

	BatchRows int                                 // 0: as many as a COPY takes
	Note      func(text string)                   // hears what was detected; may be nil
	Progress  func(what string, done, size int64) // in bytes of the file; may be nil
}

// Load is a load that was checked.
type Load struct {
	Create string // the statement that creates the table; empty: the table exists
	Rows   int64  // in the file
	Loaded int64  // of those: what earlier loads have committed

	session   *sql.Session
	opts      Options
	table     syntax.Name
	file      *tabular.File
	size      int64
	checksum  uint32
	limit     int       // rows that one transaction can take
	columns   []*column // that are loaded
	position  position
	unchecked bool           // the server has no dry runs
	zone      *time.Location // of TimeZone; nil: it has none, or a fixed offset
}

// Prepare examines a file and the table. An error about the file or the options is a [*tabular.Error].
func Prepare(ctx context.Context, s *sql.Session, data *io.SectionReader, o Options) (*Load, error) {
	l := &Load{session: s, opts: o, size: data.Size(), limit: newTableBatch}
	if o.Writer == nil {
		l.opts.Writer = sessionWriter{l}
	}
	if err := l.checkOptions(); err != nil {
		return nil, err
	}
	existing, err := l.describeTable(ctx)
	if err != nil {
		return nil, err
	}
	if existing != nil {
		if err := l.checkEncryption(ctx, existing); err != nil {
			return nil, err
		}
	}
	if existing != nil && o.Columns == nil {
		find := existing.finder()
		o.Known = func(name string) bool { return find(name) != nil }
	}
	if l.file, err = tabular.Open(data, o.Options); err != nil {
		return nil, err
	}
	for _, text := range l.file.Notes {
		l.note("%s", text)
	}
	if existing != nil && !l.file.JSON { // before the long part
		if _, err := l.matchColumns(existing, nil); err != nil {
			return nil, err
		}
	}
	profiles, err := l.survey(ctx)
	if err != nil {
		return nil, err
	}
	if existing != nil {
		l.columns, err = l.matchColumns(existing, profiles)
	} else {
		l.columns, err = l.newColumns(profiles)
	}
	if err != nil {
		return nil, err
	}
	if err := l.applyTypes(existing); err != nil {
		return nil, err
	}
	if err := l.settleSpellings(); err != nil {
		return nil, err
	}
	if existing == nil {
		if l.Create, err = l.createStatement(); err != nil {
			return nil, err
		}
	}
	return l, l.findPosition(ctx)
}

func (l *Load) note(format string, args ...any) {
	if l.opts.Note != nil {
		l.opts.Note(fmt.Sprintf(format, args...))
	}
}

// errChanged reports that two readings of the file differ.
var errChanged = errors.New("the file changed while it was loaded; run the same command again when it is complete")

// errOldServer refuses a load that could fail halfway.
var errOldServer = errors.New("the server's release cannot check a load of several batches before it commits the first; upgrade the server, or load with COPY")

// newTableBatch is [sql.CopyIn.BatchRows] for a table without indexes.
const newTableBatch = 5000

// batchBytes ends a batch of wide rows early.
const batchBytes = 4 << 20

// Check returns the error with which the table would refuse a row of [Load.Run], and writes nothing.
func (l *Load) Check(ctx context.Context) error {
	if l.done() {
		return nil
	}
	if err := l.begin(ctx); err != nil {
		return err
	}
	err := l.exec(ctx, "SET LOCAL "+sql.DryRunSetting+" = on")
	if l.unchecked = sqlstate.Of(err) == sqlstate.UndefinedObject; l.unchecked {
		return l.exec(ctx, "ROLLBACK")
	}
	if err == nil { // each batch of Run is a transaction, so no constraint is deferred beyond its batch
		err = l.exec(ctx, "SET CONSTRAINTS ALL IMMEDIATE")
	}
	if err == nil {
		err = l.eachBatch(ctx, "checking", func(*rowHash, int, bool) error { return nil })
	}
	if err != nil {
		return err
	}
	return l.exec(ctx, "ROLLBACK")
}

// Run loads the rows that are not loaded yet, and returns how many it has committed, also with an error.
func (l *Load) Run(ctx context.Context) (committed int64, err error) {
	if l.done() {
		return 0, nil
	}
	if err := l.begin(ctx); err != nil {
		return 0, err
	}
	err = l.eachBatch(ctx, "loading", func(hash *rowHash, rows int, last bool) error {
		if l.unchecked && !last {
			return errOldServer
		}
		if committed == 0 {
			if err := l.preparePositions(ctx); err != nil {
				return err
			}
		}
		if err := l.savePosition(ctx, hash, last); err != nil {
			return err
		}
		// A crash before this line leaves neither the rows nor the position, and one after it leaves both.
		// An interruption must not end the wait for it, or the number of committed rows would be unknown.
		if err := l.exec(context.WithoutCancel(ctx), "COMMIT"); err != nil {
			return err
		}
		if committed += int64(rows); last {
			return nil
		}
		return l.exec(ctx, "BEGIN")
	})
	return committed, err
}

func (l *Load) done() bool { return l.position.complete && l.Loaded == l.Rows }

// begin opens the first transaction.
func (l *Load) begin(ctx context.Context) error {
	if err := l.exec(ctx, "SELECT set_config('timezone', $1, false)", l.session.Setting("timezone")); err != nil {
		return err
	}
	return l.exec(ctx, "BEGIN")
}

// eachBatch creates the table if it is missing, and inserts the rows that are not loaded yet. After each batch it calls
// inserted with the hash of the file's rows so far, and the size of the batch.
func (l *Load) eachBatch(ctx context.Context, what string, inserted func(hash *rowHash, rows int, last bool) error) error {
	if l.Create != "" {
		if err := l.exec(ctx, l.Create); err != nil {
			return err
		}
	}
	var batch []sql.CopyRow
	hash, size, limit := newRowHash(l.columns), 0, min(l.limit, cmp.Or(l.opts.BatchRows, l.limit))
	flush := func(last bool) error {
		if err := l.insert(ctx, batch); err != nil {
			return err
		}
		rows := len(batch)
		batch, size = batch[:0], 0
		return inserted(hash, rows, last)
	}
	rows, err := each(ctx, l, what, l.convert, func(converted sql.CopyRow) error {
		if len(batch) == limit || size >= batchBytes {
			if err := flush(false); err != nil {
				return err
			}
		}
		n := hash.add(converted)
		if hash.rows == l.Loaded && !hash.matches(l.position.digest) {
			return errChanged
		}
		if hash.rows > l.Loaded {
			batch, size = append(batch, converted), size+n
		}
		return nil
	})
	if err != nil {
		return err
	}
	if rows.Checksum() != l.checksum {
		return errChanged
	}
	return flush(true)
}

// insert runs one COPY.
func (l *Load) insert(ctx context.Context, batch []sql.CopyRow) error {
	names := slicex.Map(l.columns, func(c *column) string { return quote(c.name) })
	line, column, err := l.opts.Writer.Copy(ctx, "COPY "+l.Table()+" ("+strings.Join(names, ", ")+") FROM STDIN", batch)
	bad, ok := errors.AsType[*sqlstate.Error](err)
	if !ok || line == 0 {
		return err
	}
	plain := *bad
	plain.Where = ""
	return &RowError{tabular.Error{Line: line, Column: cmp.Or(column, bad.Column), Err: &plain}}
}

// RowError reports a row that the table has refused.
type RowError struct{ at tabular.Error }

func (e *RowError) Error() string { return e.at.Error() }
func (e *RowError) Unwrap() error { return e.at.Err }
