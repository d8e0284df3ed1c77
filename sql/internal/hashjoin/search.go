package hashjoin

import (
	"database/sql/driver"
	"errors"
	"slices"

	"graven/sql/engine"
	"graven/sql/internal/packed"
)

// searchOf names a search within a run of a statement.
type searchOf struct {
	table *Table
	plan  string
}

// search is the repeated use of one plan in one run of a statement.
//
// It builds a hash table in two cases. If the source is asked for the same rows a second time, it hashes those rows.
// If it is asked for other rows each time, it hashes all rows once the questions have cost as much as that does.
type search struct {
	table *Table
	*plan
	asked, read int64 // questions that went to the source, and the rows of its answers

	recent [maxHashed]string   // the source's arguments in the last questions
	hashed map[string]*buckets // by the source's plan and arguments; nil for rows that cannot be hashed
	all    *engine.Choice      // the way to all rows, once it is known
	places []int               // see hashedCursor
	name   []byte
}

const (
	// maxHashed bounds the hash tables of a search. A statement may use one plan in several places, with other arguments.
	maxHashed = 4
	// questionCost is what it costs to ask the source, in rows of a scan.
	questionCost = 2
	// leastCost is the cost below which reading all rows is not considered.
	leastCost = 256
)

// Close frees the hash tables.
func (s *search) Close() (err error) {
	for _, b := range s.hashed {
		if b != nil {
			err = errors.Join(err, b.Close())
		}
	}
	return err
}

func (s *search) find(args []driver.Value) (engine.Cursor, error) {
	b, err := s.hashTable(args)
	if err != nil {
		return nil, err
	}
	if b != nil {
		hash, known := s.hashOf(func(i int) driver.Value { return args[i] })
		if known {
			if known, err = s.smallEnough(b, hash); err != nil {
				return nil, err
			}
		}
		if known {
			return &hashedCursor{b.read(hash), s.places, s.table.Space.Tick}, nil
		}
	}
	s.asked++
	return s.table.direct(s.inner, args[:s.own], &s.read)
}

// smallEnough reports whether a bucket is cheaper than the source. It may not be if the source searches a range.
func (s *search) smallEnough(b *buckets, hash int64) (bool, error) {
	if !slices.ContainsFunc(s.limits, func(l engine.Limit) bool { return l.Op[0] == '<' || l.Op[0] == '>' }) {
		return true, nil
	}
	n, err := b.count(hash)
	return n <= 2*(s.read/s.asked+questionCost), err
}

// hashTable returns the hashed rows that include those of a question, or nil if the source is to answer it.
func (s *search) hashTable(args []driver.Value) (*buckets, error) {
	needed := len(s.limits) > s.own // the source alone cannot search by all equalities
	if needed {
		name := s.nameOf(s.inner, args[:s.own])
		if b, tried := s.hashed[string(name)]; tried {
			return b, nil
		}
		if s.all == nil && len(s.hashed) < maxHashed-1 && slices.Contains(s.recent[:], string(name)) {
			return s.build(s.inner, args[:s.own])
		}
		s.recent[s.asked%maxHashed] = string(name)
	}
	cost := s.read + questionCost*s.asked
	if s.all == nil {
		if cost < leastCost || s.asked < 2*maxHashed {
			return nil, nil
		}
		c, ok := s.table.whole(s.plan)
		if may := s.table.MayReadAll; !ok || !needed && may != nil && !may() {
			c.Rows = -1
		}
		s.all = &c
	}
	if s.all.Rows < 0 || cost < s.all.Rows || s.read < s.all.Rows/8 { // searches that find nothing are cheap
		return nil, nil
	}
	var given []driver.Value
	for _, i := range s.all.Uses {
		given = append(given, args[i])
	}
	b, tried := s.hashed[string(s.nameOf(s.all.Plan, given))]
	if tried || len(s.hashed) == maxHashed {
		return b, nil
	}
	return s.build(s.all.Plan, given)
}

// nameOf returns what identifies an answer of the source. It is valid until the next call.
func (s *search) nameOf(plan string, args []driver.Value) []byte {
	s.name = packed.Append(append(s.name[:0], plan...), args)
	return s.name
}

// hashOf combines the values for the plan's equalities. known is false if one is a key that could not be computed.
func (s *search) hashOf(value func(limit int) driver.Value) (hash int64, known bool) {
	for i, l := range s.limits {
		if !s.table.hashes(l) {
			continue
		}
		var one int64
		if v := value(i); l.Column >= s.table.Width && v != nil {
			if one, known = v.(int64); !known {
				return 0, false
			}
		} else if v != nil {
			one = s.table.Hashes[l.Column](v)
		}
		hash = hash*0x2545F4914F6CDD1D + one
	}
	return hash, true
}

// errNotHashed ends a build without ending the statement.
var errNotHashed = errors.New("the rows cannot be hashed")

// build hashes an answer of the source. It returns nil if a row cannot be read or stored.
func (s *search) build(plan string, args []driver.Value) (*buckets, error) {
	if s.hashed == nil {
		s.hashed = map[string]*buckets{}
	}
	name, b := string(s.nameOf(plan, args)), newBuckets(s.table.Space)
	b.noFile = s.unique // a search by a unique key is faster than one in a file
	s.hashed[name] = b
	err := s.fill(b, plan, args)
	if errors.Is(err, errNotHashed) {
		s.hashed[name], _ = nil, b.Close() // whatever has failed is not needed
		return nil, nil
	}
	return b, err
}

func (s *search) fill(b *buckets, plan string, args []driver.Value) error {
	t := s.table
	c, err := t.direct(plan, args, nil)
	if err != nil {
		return err
	}
	defer c.Close()
	var used []int
	s.places = make([]int, t.Width+len(t.Keys))
	for i := range s.places {
		s.places[i] = -1
		if s.columns>>min(i, 63)&1 == 1 || slices.ContainsFunc(s.limits, func(l engine.Limit) bool { return l.Column == i && t.hashes(l) }) {
			s.places[i], used = len(used), append(used, i)
		}
	}
	row := make([]driver.Value, len(used)+1)
	for {
		if there, err := c.Next(); err != nil || !there {
			return err
		}
		for at, i := range used {
			if row[at], err = c.Column(i); err != nil {
				return errNotHashed
			}
		}
		hash, known := s.hashOf(func(i int) driver.Value { return row[s.places[s.limits[i].Column]] })
		if !known && !s.excluded(c) {
			return errNotHashed
		}
		if !known || slices.ContainsFunc(s.limits, func(l engine.Limit) bool { return l.Op == "=" && t.hashes(l) && row[s.places[l.Column]] == nil }) {
			continue
		}
		id, err := c.ID()
		if row[len(used)] = id; err != nil || b.add(hash, row) != nil {
			return errNotHashed
		}
	}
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
