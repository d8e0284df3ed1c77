package engine

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"fmt"
	"strings"

	"modernc.org/sqlite"
	sqlite3 "modernc.org/sqlite/lib"

	"graven/internal/sql/sqlstate"
)

// ErrLimit is in errors about a statement or value that is too much for the engine.
var ErrLimit = errors.New("the statement exceeds a limit")

const (
	// maxValue bounds a value, and a row that is kept to be ordered or grouped, in bytes.
	maxValue = 128 << 20
	// maxRow bounds the long values that functions make while no table moves, in bytes: so much a row can take.
	maxRow    = 128 << 20
	longValue = 1 << 20
	// maxColumns is SQLITE_MAX_COLUMN.
	maxColumns = 2000
)

// connector gives package sql the connections of a driver.
type connector struct{ *Engine }

func (c connector) Connect(context.Context) (driver.Conn, error) {
	return c.driver.Open("file::memory:?vfs=" + c.disk.name)
}
func (c connector) Driver() driver.Driver { return &c.driver }

// open makes a connection with limits. The driver sets them for users of package sql alone, so one is that for a
// moment: a connection that was taken out stays open when its pool closes.
func (e *Engine) open() (raw driver.Conn, err error) {
	pool := sql.OpenDB(connector{e})
	c, err := pool.Conn(context.Background())
	if err != nil {
		return nil, errors.Join(err, pool.Close())
	}
	const length = 0 // SQLITE_LIMIT_LENGTH
	_, err = sqlite.Limit(c, length, maxValue)
	err = errors.Join(err, c.Raw(func(is any) error { raw = is.(driver.Conn); return nil }), pool.Close())
	return raw, err
}

const tooDeep = "its expressions or subqueries are nested too deeply"

// tooMuch has parts of what SQLite says when a statement is beyond its limits, and what the user is told instead.
var tooMuch = [][2]string{
	{"too many SQL variables", tooManyParameters},
	{"must be between ?1 and", tooManyParameters},
	{"too many arguments", "a function has more than 1000 arguments"},
	{"too many columns", "a result has more than 2000 columns"},
	{"too many terms in compound", "it combines more than 500 queries"},
	{"at most 64 tables", "it joins more than 64 tables"},
	{"too big", "a value or a row has more than 128 MiB"},
	{"too large", tooDeep},
	{"too deep", tooDeep},
	{"parser stack overflow", tooDeep},
	{"Recursion limit", tooDeep},
	{"too many", "it has too many tables, terms or clauses"},
	{"at most", "it has too many tables, terms or clauses"},
	{"out of memory", "it needs too much memory"},
}

const tooManyParameters = "a query uses more than 32766 parameters; pass a long list as one array"

// beyondEngine are parts of what SQLite says when it cannot plan a query that is valid in PostgreSQL.
var beyondEngine = []string{"no query solution", "references tables to its right", "no such column", "misuse of", "circular reference", "recursive "}

// limited marks an error that is about a limit.
func limited(err error) error {
	if e := (*sqlite.Error)(nil); errors.As(err, &e) {
		if isTempFileFailure(e.Code()) {
			return ErrTempDir
		}
		switch e.Code() & 0xff {
		case sqlite3.SQLITE_FULL:
			return ErrDisk
		case sqlite3.SQLITE_NOMEM:
			return ErrMemory
		}
	}
	for _, words := range tooMuch {
		if strings.Contains(err.Error(), words[0]) {
			return fmt.Errorf("%w: %s", ErrLimit, words[1])
		}
	}
	if strings.Contains(err.Error(), "offset must be a non-negative") {
		return sqlstate.New(sqlstate.BadFrame, "frame offset must not be negative or null")
	}
	for _, words := range beyondEngine {
		if strings.Contains(err.Error(), words) {
			e := sqlstate.New(sqlstate.FeatureNotSupported, "a query of this form is not supported by the engine")
			e.Detail, e.Hint, e.Cause = err.Error(), "Move the innermost subquery or join into a WITH query.", err
			return e
		}
	}
	return err
}
