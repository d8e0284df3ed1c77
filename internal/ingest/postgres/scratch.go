package postgres

import (
	"crypto/rand"
	"database/sql"
	"errors"

	_ "modernc.org/sqlite" // as package internal/sql/engine uses it
)

// scratch is a temporary SQLite database. It keeps 16 MiB in memory, and the rest in a file that goes when it is closed
// or the process ends. After an error, its methods do nothing.
type scratch struct {
	db       *sql.DB
	prepared map[string]*sql.Stmt
	secret   string // it never leaves memory
	err      error  // the first
}

func newScratch(schema string) *scratch {
	s := &scratch{prepared: map[string]*sql.Stmt{}, secret: rand.Text()}
	if s.db, s.err = sql.Open("sqlite", ""); s.err == nil {
		s.db.SetMaxOpenConns(1) // each connection would have a database of its own
	}
	s.exec("PRAGMA cache_size = -16384")
	s.exec(schema)
	return s
}

func (s *scratch) close() {
	if s != nil && s.db != nil {
		_ = s.db.Close() // nothing in it is needed again
	}
}

// tag returns a keyed digest, so that the file does not confirm a guess at values that were erased since.
func (s *scratch) tag(values []*string) []byte {
	d := digestOf(append([]*string{&s.secret}, values...))
	return d[:]
}

func (s *scratch) prepare(text string) *sql.Stmt {
	if s.err == nil && s.prepared[text] == nil {
		s.prepared[text], s.err = s.db.Prepare(text)
	}
	return s.prepared[text]
}

func (s *scratch) exec(text string, args ...any) {
	if st := s.prepare(text); s.err == nil {
		_, s.err = st.Exec(args...)
	}
}

// row reads the first row of a query, and reports whether there is one.
func (s *scratch) row(text string, args []any, into ...any) bool {
	st := s.prepare(text)
	if s.err != nil {
		return false
	}
	err := st.QueryRow(args...).Scan(into...)
	if !errors.Is(err, sql.ErrNoRows) {
		s.err = err
	}
	return err == nil
}
