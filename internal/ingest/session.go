package ingest

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"strings"
	"time"

	"graven/internal/sql"
)

// maxPrepared bounds the statements that a session keeps. Each combination of unchanged columns is another UPDATE.
const maxPrepared = 512

// session runs statements in this process, and prepares each text once.
type session struct {
	ledger   sql.Ledger
	sql      *sql.Session
	prepared map[string]*sql.Prepared
}

// Local returns the tables of a vault of this process. actor is the author of its records.
func Local(l sql.Ledger, vault, actor string) (*DB, error) {
	s, err := openSession(l, sql.Options{Name: vault}, actor)
	db := &DB{session: s}
	if err == nil {
		s.sql.Notify = db.notify
	}
	return db, err
}

func openSession(l sql.Ledger, o sql.Options, actor string) (*session, error) {
	o.Rand, o.Now = rand.Reader, time.Now
	db, err := sql.Open(l, o)
	if err != nil {
		return nil, err
	}
	s, err := db.Session(actor)
	return &session{l, s, map[string]*sql.Prepared{}}, err
}

func (s *session) close() error { return errors.Join(s.forget(), s.sql.Close()) }

func (s *session) forget() (err error) {
	for _, p := range s.prepared {
		err = errors.Join(err, p.Close())
	}
	clear(s.prepared)
	return err
}

func (s *session) prepare(text string) (*sql.Prepared, error) {
	if p := s.prepared[text]; p != nil {
		return p, nil
	}
	list, err := sql.Parse(text)
	if err != nil {
		return nil, err
	}
	if len(list) != 1 {
		return nil, fmt.Errorf("%.200q is not one statement", text)
	}
	if len(s.prepared) >= maxPrepared {
		if err := s.forget(); err != nil {
			return nil, err
		}
	}
	p, err := s.sql.Prepare(list[0], nil)
	if err == nil {
		s.prepared[text] = p
	}
	return p, err
}

// run runs one statement. give may be nil.
func (s *session) run(ctx context.Context, st Statement, give func(row []*string) error) (tag string, err error) {
	p, err := s.prepare(st.SQL)
	if err != nil {
		return "", err
	}
	params := p.Params()
	if len(params) != len(st.Args) {
		return "", fmt.Errorf("%.200q has %d parameters, but got %d values", st.SQL, len(params), len(st.Args))
	}
	args := make([]any, len(params))
	for i, text := range st.Args {
		if text == nil {
			continue
		}
		if args[i], err = s.sql.ParseValue(params[i], *text); err != nil {
			return "", err
		}
	}
	tag, err = p.Run(ctx, args, func(row []any) error {
		if give == nil {
			return nil
		}
		texts := make([]*string, len(row))
		for i, c := range p.Columns() {
			if row[i] != nil {
				texts[i] = new(s.sql.FormatValue(c.Type, row[i]))
			}
		}
		return give(texts)
	})
	if give != nil { // its columns may have other types when it is asked for again
		delete(s.prepared, st.SQL)
		err = errors.Join(err, p.Close())
	}
	return tag, err
}

// execute runs the statements of a transaction that has begun.
func (s *session) execute(ctx context.Context, tx Transaction) error {
	for _, st := range tx {
		tag, err := s.run(ctx, st, nil)
		if err != nil {
			return errors.Join(err, s.forget()) // they may be for definitions that are now rolled back
		}
		if st.One && strings.HasSuffix(tag, " 0") {
			return errors.Join(ErrNoRow, s.forget())
		}
		// A prepared statement keeps the types of its parameters when its table changes.
		if strings.HasPrefix(tag, "ALTER") || strings.HasPrefix(tag, "DROP") {
			if err := s.forget(); err != nil {
				return err
			}
		}
	}
	return nil
}

func (s *session) commit(ctx context.Context, tx Transaction) error {
	if err := s.sql.Begin(); err != nil {
		return err
	}
	err := s.execute(ctx, tx)
	if err != nil {
		s.sql.Fail()
	}
	if err = errors.Join(err, s.sql.End(ctx)); err != nil {
		return errors.Join(err, s.forget())
	}
	return nil
}

// commitSeries commits the first transactions of a list with shared syncs. It stops without an error before one that fails
// or cannot be part of a series, and leaves that one to [session.commit].
func (s *session) commitSeries(ctx context.Context, list []Transaction) (done int, err error) {
	series, err := s.sql.BeginSeries()
	if err != nil {
		return 0, err
	}
	for _, tx := range list {
		if len(tx) > maxInSeries || s.execute(ctx, tx) != nil || !series.Cut(ctx) {
			break
		}
	}
	done, err = series.End(ctx)
	if done < len(list) {
		err = errors.Join(err, s.forget())
	}
	if TooLarge(err) {
		err = nil
	}
	return done, err
}

// maxInSeries is the most statements of a transaction in a series. A larger one gains little from a shared sync.
const maxInSeries = 2000
