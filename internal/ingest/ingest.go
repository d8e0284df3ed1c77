// Package ingest writes rows from another database into the SQL tables of a vault. The vault is in this process
// ([Local]) or on a server ([Remote]). The packages below this one read the sources.
//
// An importer puts an update of its cursor into the same transaction as its rows, so that it can resume after a crash:
//
//	_, err := db.Commit(ctx, ingest.Transaction{
//		{SQL: "UPDATE cursor SET n = $1 WHERE n = $2", Args: ingest.Texts("8", "7"), One: true},
//		{SQL: "INSERT INTO orders VALUES ($1, $2)", Args: ingest.Texts("417", "pears")},
//	})
//
// All values are text as PostgreSQL writes it, and nil is NULL.
package ingest

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"graven/internal/engine/base"
	"graven/internal/format/errreason"
	"graven/internal/format/notice"
	"graven/internal/sql/sqlstate"
)

// Statement is one SQL statement with the values of its parameters.
type Statement struct {
	SQL  string
	Args []*string
	// One makes an UPDATE or DELETE fail with [ErrNoRow] if it changes no row.
	One bool
	// From may go with One. It is the table and the WHERE clause of the statement. Without it, a server needs time in
	// proportion to all earlier changes of the transaction to check the statement.
	From string
}

// Transaction is statements that commit together, without BEGIN and COMMIT.
type Transaction []Statement

// ErrNoRow means that a statement did not find the row that it must change. A statement that is not a plain UPDATE or
// DELETE raises it by a division by zero, as in SELECT 1 / count(*).
var ErrNoRow = errors.New("the row is not in the ledger")

// DB is the SQL tables of a vault. It is for one goroutine at a time. Close it after use.
type DB struct {
	// Warn hears each warning once. It may be nil.
	Warn func(text string)

	warned  map[string]bool
	reason  string
	session *session
	server  *Server // nil for a vault of this process
}

// Close releases the session. It does not close the vault.
func (db *DB) Close() error { return db.session.close() }

// Commit makes each transaction one ledger transaction, in order, and returns how many are durable. It stops at the first
// error. If that error is [Temporary], the transaction may have committed all the same.
//
// In a vault of this process, consecutive transactions that update the same cursor row share their syncs.
func (db *DB) Commit(ctx context.Context, list ...Transaction) (done int, err error) {
	for done < len(list) && err == nil {
		n := 0
		if db.server == nil && len(list)-done > 1 {
			n, err = db.session.commitSeries(ctx, list[done:])
		}
		if done += n; err == nil && done < len(list) {
			if err = db.commitOne(ctx, list[done]); err == nil {
				done++
			}
		}
	}
	if sqlstate.Of(err) == sqlstate.DivisionByZero {
		err = ErrNoRow
	}
	return done, err
}

func (db *DB) commitOne(ctx context.Context, tx Transaction) error {
	if db.server != nil {
		if db.reason != "" {
			tx = append(Transaction{{SQL: "SET graven.reason = " + Literal(&db.reason)}}, tx...)
		}
		warnings, err := db.server.Send(ctx, script(tx))
		for _, text := range warnings {
			db.Warnf("%s", text)
		}
		return err
	}
	return db.session.commit(ctx, tx)
}

// Query runs a query on the newest state, and passes each row to give, which may keep it. A server proves the rows.
func (db *DB) Query(ctx context.Context, give func(row []*string) error, text string, args ...*string) error {
	return db.read(ctx, func() error {
		_, err := db.session.run(ctx, Statement{SQL: text, Args: args}, give)
		return err
	})
}

// read calls run when the session sees the newest state.
func (db *DB) read(ctx context.Context, run func() error) error {
	if db.server != nil {
		return db.server.Read(ctx, run)
	}
	return run()
}

// Rows is [DB.Query] for a small result.
func (db *DB) Rows(ctx context.Context, text string, args ...*string) (rows [][]*string, err error) {
	err = db.Query(ctx, func(row []*string) error { rows = append(rows, row); return nil }, text, args...)
	return rows, err
}

// Texts returns arguments of which none is NULL.
func Texts(values ...string) []*string {
	args := make([]*string, len(values))
	for i := range values {
		args[i] = &values[i]
	}
	return args
}

// Quote writes a name for SQL.
func Quote(name string) string { return `"` + strings.ReplaceAll(name, `"`, `""`) + `"` }

// Literal writes a value for SQL.
func Literal(value *string) string {
	if value == nil {
		return "NULL"
	}
	return "'" + strings.ReplaceAll(*value, "'", "''") + "'"
}

// TooLarge reports whether a transaction failed because of its size, so that smaller ones could succeed.
func TooLarge(err error) bool {
	code := sqlstate.Of(err)
	if code == sqlstate.LimitExceeded && errors.Is(err, errreason.KeyTooLong) { // one row is at fault
		return false
	}
	return errors.Is(err, base.ErrLimit) || code == sqlstate.LimitExceeded || code == sqlstate.TooComplex || code == sqlstate.OutOfMemory
}

// Temporary reports whether an error of a [DB] may go away by itself. Read the cursor again before the next attempt.
func Temporary(err error) bool {
	code := sqlstate.Of(err)
	return errors.Is(err, base.ErrBusy) || code == sqlstate.SerializationFailure || code == sqlstate.Unknown ||
		code == sqlstate.Shutdown || code == "57P03" || code == "40P01"
}

// Error is a failure with advice, which the command prints on a line of its own.
type Error struct {
	Message string
	Hint    notice.Notice
	Kind    error // decides the exit code; may be nil
}

// Errorf returns an [*Error].
func Errorf[H string | notice.Notice](kind error, hint H, format string, args ...any) error {
	return &Error{fmt.Sprintf(format, args...), notice.Of(hint), kind}
}

func (e *Error) Error() string { return e.Message }

// Unwrap returns the kind.
func (e *Error) Unwrap() error { return e.Kind }

// Advice says what to do.
func (e *Error) Advice() notice.Notice { return e.Hint }
