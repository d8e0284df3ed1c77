// Package sql works on the SQL tables of an embedded vault. It runs statements, and makes the changes of retention that
// also affect rows. docs/reference/sql-dialect.md has the dialect. For a server, use any PostgreSQL driver, or
// [graven/client/sqldriver] to verify the answers.
package sql

import (
	"context"
	"crypto/rand"
	"fmt"

	"graven"
	"graven/internal/engine/vault"
	"graven/internal/sql"
	"graven/internal/sql/sqlstate"
)

// Options are the settings of a [DB]. The zero value is useful.
type Options struct {
	// ReadCommitted sets default_transaction_isolation to READ COMMITTED instead of SERIALIZABLE.
	ReadCommitted bool
}

// DB is the tables of a vault. It is safe for concurrent use, and needs no closing.
type DB sql.DB

// Open returns the tables of a vault. Call it once for each vault, because only the sessions of one DB share their locks.
func Open(v *graven.Vault, o Options) (*DB, error) {
	opened := (*vault.Vault)(v)
	db, err := sql.Open(sql.Vault{Vault: opened}, sql.Options{Name: v.Name(), Rand: rand.Reader, Now: opened.Ledger().Host.Now, ReadCommitted: o.ReadCommitted})
	return (*DB)(db), err
}

// Session has a transaction and settings, as a connection to a server does. It is for one goroutine at a time.
type Session struct {
	open *sql.Session // nil after Close
}

// Session begins a session, whose changes are recorded under the name of an actor. Close it after use.
func (db *DB) Session(actor string) (*Session, error) {
	s, err := (*sql.DB)(db).Session(actor)
	if err != nil {
		return nil, err
	}
	return &Session{s}, nil
}

// Close rolls back an open transaction, and ends the session. A second call does nothing.
func (s *Session) Close() error {
	open := s.open
	if s.open = nil; open == nil {
		return nil
	}
	return open.Close()
}

// Error is the refusal of a statement. Its field Code has the SQLSTATE, such as "40001" for a transaction to run again.
type Error = sqlstate.Error

// Result is the answer to a statement.
type Result struct {
	Tag  string      // what was done, such as "INSERT 0 1"
	Rows [][]*string // in PostgreSQL's text format; nil is NULL
}

// Exec runs one statement, and keeps all its rows in memory. args are the values of $1, $2 and so on, in PostgreSQL's text
// format. Outside BEGIN and COMMIT, the statement is its own transaction. Inside, an error fails the whole transaction.
func (s *Session) Exec(ctx context.Context, statement string, args ...string) (*Result, error) {
	if s.open == nil {
		return nil, fmt.Errorf("the SQL session is %w", graven.ErrClosed)
	}
	r, err := execute(ctx, s.open, statement, args)
	if err != nil {
		s.open.Fail()
		return nil, err
	}
	return r, nil
}

func execute(ctx context.Context, s *sql.Session, statement string, args []string) (*Result, error) {
	parsed, err := sql.Parse(statement)
	if err != nil {
		return nil, err
	}
	if len(parsed) != 1 {
		return nil, fmt.Errorf("%w: expected one statement, found %d", graven.ErrInvalid, len(parsed))
	}
	p, err := s.PrepareContext(ctx, parsed[0], nil)
	if err != nil {
		return nil, err
	}
	defer p.Close()
	params := p.Params()
	if len(params) != len(args) {
		return nil, fmt.Errorf("%w: the statement has %d parameters, but got %d values", graven.ErrInvalid, len(params), len(args))
	}
	values := make([]any, len(args))
	for i, text := range args {
		if values[i], err = s.ParseValue(params[i], text); err != nil {
			return nil, err
		}
	}
	r := &Result{}
	r.Tag, err = p.Run(ctx, values, func(row []any) error {
		texts := make([]*string, len(row))
		for i, v := range row {
			if v != nil {
				texts[i] = new(s.FormatValue(p.Columns()[i].Type, v))
			}
		}
		r.Rows = append(r.Rows, texts)
		return nil
	})
	return r, err
}
