package hashjoin

import (
	"database/sql/driver"
	"errors"
	"slices"

	"graven/internal/sql/engine"
)

// errNotHashed ends a build without ending the statement.
var errNotHashed = errors.New("the rows cannot be hashed")

// build hashes an answer of the source. It returns nil if a row cannot be read or stored.
func (s *search) build(plan string, args []driver.Value) (*buckets, error) {
	name, b := string(s.nameOf(plan, args)), s.newBuckets()
	s.hashed[name] = b
	err := s.fill(b, plan, args)
	if errors.Is(err, errNotHashed) {
		s.hashed[name], _ = nil, b.Close() // whatever has failed is not needed
		return nil, nil
	}
	return b, err
}

func (s *search) newBuckets() *buckets {
	b := newBuckets(s.table.Space)
	b.noFile = s.unique // a search by a unique key is faster than one in a file
	if s.places != nil {
		return b
	}
	t := s.table
	s.places = make([]int, t.Width+len(t.Keys))
	for i := range s.places {
		s.places[i] = -1
		stored := s.columns>>min(i, 63)&1 == 1 && s.argument(i) < 0 // an argument may be long, and is the same in all rows
		if stored || slices.ContainsFunc(s.limits, func(l engine.Limit) bool { return l.Column == i && t.hashes(l) }) {
			s.places[i], s.used = len(s.used), append(s.used, i)
		}
	}
	return b
}

func (s *search) fill(b *buckets, plan string, args []driver.Value) error {
	c, err := s.table.direct(plan, args, nil)
	if err != nil {
		return err
	}
	defer c.Close()
	row := make([]driver.Value, len(s.used)+1)
	for {
		if there, err := c.Next(); err != nil || !there {
			return err
		}
		if !s.add(b, c, row) {
			return errNotHashed
		}
	}
}

// add hashes the row of a cursor, unless no search can find it. It reports false if the row cannot be read or stored.
// row is memory for the stored form.
func (s *search) add(b *buckets, c engine.Cursor, row []driver.Value) bool {
	var err error
	for at, i := range s.used {
		if row[at], err = c.Column(i); err != nil {
			return false
		}
	}
	hash, known := s.hashOf(func(i int) driver.Value { return row[s.places[s.limits[i].Column]] })
	if !known {
		return s.excluded(c)
	}
	if slices.ContainsFunc(s.limits, func(l engine.Limit) bool { return l.Op == "=" && s.table.hashes(l) && row[s.places[l.Column]] == nil }) {
		return true
	}
	id, err := c.ID()
	row[len(s.used)] = id
	return err == nil && b.add(hash, row) == nil
}

// excluded reports whether the query's conditions on this table alone exclude the row of a cursor.
func (s *search) excluded(c engine.Cursor) bool {
	return slices.ContainsFunc(s.limits, func(l engine.Limit) bool {
		if l.Column < s.table.Width || s.table.Keys[l.Column-s.table.Width].Filter == nil {
			return false
		}
		v, err := s.table.Keys[l.Column-s.table.Width].Filter(c)
		return err == nil && v != int64(1)
	})
}

// sieve is an answer of the source that ignores some equalities. It passes over the rows with another hash, which is
// much cheaper than to let the engine test them. It may also hash all rows on its way, for the next question.
type sieve struct {
	engine.Cursor
	search *search
	hash   int64

	filling *buckets // nil: rows are not kept
	name    string   // of the answer
	row     []driver.Value
}

// sieved returns the rows of c, the source's answer to args, that may have a hash.
func (s *search) sieved(c engine.Cursor, args []driver.Value, hash int64) engine.Cursor {
	v := &sieve{Cursor: c, search: s, hash: hash}
	// Keys exist only for joins, so the question will probably be repeated with another value.
	joins := slices.ContainsFunc(s.limits, func(l engine.Limit) bool { return l.Column >= s.table.Width })
	if s.asked == 1 && s.own == 0 && (joins || s.table.Costly) {
		v.filling, v.name = s.newBuckets(), string(s.nameOf(s.inner, args))
		v.filling.noFile = true // the question may be the only one
		v.row = make([]driver.Value, len(s.used)+1)
	}
	return v
}

// Next implements [engine.Cursor].
func (v *sieve) Next() (bool, error) {
	s := v.search
	for passed := 1; ; passed++ {
		there, err := v.Cursor.Next()
		if err != nil {
			return false, err
		}
		if !there {
			if _, tried := s.hashed[v.name]; v.filling != nil && !tried {
				s.hashed[v.name], v.filling = v.filling, nil
			}
			return false, nil
		}
		if v.filling != nil && !s.add(v.filling, v.Cursor, v.row) {
			v.drop()
		}
		failed := false // then the engine meets the error, if it needs the column
		hash, known := s.hashOf(func(i int) driver.Value {
			value, err := v.Column(s.limits[i].Column)
			if failed = failed || err != nil; failed {
				return nil
			}
			return value
		})
		if failed || !known || hash == v.hash {
			return true, nil
		}
		if passed%1024 == 0 && s.table.Space.Conn.Context().Err() != nil {
			return false, s.table.Space.Conn.Context().Err()
		}
	}
}

func (v *sieve) drop() {
	if v.filling != nil {
		v.filling, _ = nil, v.filling.Close() // it has no file, so this cannot fail
	}
}

// Close implements [engine.Cursor].
func (v *sieve) Close() {
	v.drop()
	v.Cursor.Close()
}
