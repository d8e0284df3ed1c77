package hashjoin

import (
	"database/sql/driver"
	"errors"
	"slices"

	"graven/internal/sql/engine"
	"graven/internal/sql/fastpath"
	"graven/internal/sql/packed"
)

// searches are those of one table in one run of a statement. There are few.
type searches []*search

// of returns the search of a plan.
func (all *searches) of(t *Table, text string) *search {
	for _, s := range *all {
		if s.text == text && s.epoch == t.Space.Epoch { // an older one may still have a cursor
			return s
		}
	}
	s := &search{table: t, text: text, epoch: t.Space.Epoch, plan: parsePlan(text), hashed: map[string]*buckets{}}
	*all = append(*all, s)
	return s
}

// Close frees the hash tables.
func (all *searches) Close() (err error) {
	for _, s := range *all {
		for _, b := range s.hashed {
			if b != nil {
				err = errors.Join(err, b.Close())
			}
		}
	}
	return err
}

// search is the repeated use of one plan in one run of a statement.
//
// It builds a hash table in two cases. If the source is asked for the same rows a second time, it hashes those rows.
// If it is asked for other rows each time, it hashes all rows once the questions have cost as much as that does.
type search struct {
	table *Table
	text  string // of the plan
	epoch int    // of the Space
	*plan
	asked, read int64 // questions that went to the source, and the rows of its answers

	recent [maxHashed]string   // the source's arguments in the last questions
	hashed map[string]*buckets // by the source's plan and arguments; nil for rows that cannot be hashed
	all    *engine.Choice      // the way to all rows, once it is known
	whole  *buckets            // of all rows, if they are the same for all questions
	places []int               // of each column in a stored row; -1 for an argument, or one that the statement does not use
	used   []int               // the columns that have a place
	name   []byte
	spare  *hashedCursor
}

const (
	// maxHashed bounds the hash tables of a search. A statement may use one plan in several places, with other arguments.
	maxHashed = 4
	// What it costs to ask the source for one key or for a range, and to read a row of its answer, in rows of a scan.
	keyCost   = 2
	rangeCost = 12
	rowCost   = 2
	// leastCost is the cost below which reading all rows is not considered.
	leastCost = 256
)

func (s *search) find(args []driver.Value) (engine.Cursor, error) {
	b, err := s.hashTable(args)
	if err != nil {
		return nil, err
	}
	hash, known := s.hashOf(func(i int) driver.Value { return args[i] })
	if b != nil && known {
		small, err := s.smallEnough(b, hash)
		if err != nil {
			return nil, err
		}
		if small {
			return s.cursor(b, hash, args), nil
		}
	}
	s.asked++
	c, err := s.table.direct(s.inner, args[:s.own], &s.read)
	if err != nil || !known || len(s.limits) == s.own {
		return c, err
	}
	return s.sieved(c, args[:s.own], hash), nil
}

// cursor returns the rows of a bucket. It reuses the last cursor that was closed.
func (s *search) cursor(b *buckets, hash int64, args []driver.Value) *hashedCursor {
	c := s.spare
	if s.spare = nil; c == nil {
		c = &hashedCursor{search: s}
	}
	row := c.row
	c.bucketReader = b.read(hash)
	c.row, c.args = row, args
	return c
}

// smallEnough reports whether a bucket is cheaper than the source. It may not be if the source searches a range.
func (s *search) smallEnough(b *buckets, hash int64) (bool, error) {
	if !slices.ContainsFunc(s.limits, func(l engine.Limit) bool { return l.Op[0] == '<' || l.Op[0] == '>' }) {
		return true, nil
	}
	n, err := b.count(hash)
	return n <= 2*(s.read/s.asked+keyCost), err
}

// hashTable returns the hashed rows that include those of a question, or nil if the source is to answer it.
func (s *search) hashTable(args []driver.Value) (*buckets, error) {
	if s.whole != nil {
		return s.whole, nil
	}
	switches := s.table.Space.Switches
	needed := len(s.limits) > s.own // the source alone cannot search by all equalities
	if needed {
		name := s.nameOf(s.inner, args[:s.own])
		if b, tried := s.hashed[string(name)]; tried {
			return b, nil
		}
		if s.all == nil && len(s.hashed) < maxHashed-1 && slices.Contains(s.recent[:], string(name)) && switches.Take(fastpath.HashRepeated) {
			return s.build(s.inner, args[:s.own])
		}
		s.recent[s.asked%maxHashed] = string(name)
	}
	cost := rowCost*s.read + rangeCost*s.asked
	if s.unique {
		cost = rowCost*s.read + keyCost*s.asked
	}
	if s.all == nil {
		if cost < int64(switches.Threshold(leastCost)) || s.asked < int64(switches.Threshold(2*maxHashed)) {
			return nil, nil
		}
		c, ok := s.table.whole(s.plan)
		if may := s.table.MayReadAll; !ok || !needed && may != nil && !may() {
			c.Rows = -1
		}
		s.all = &c
	}
	rows := int64(switches.Threshold(int(s.all.Rows)))
	if rows < 0 || cost < rows || s.read < rows/32 { // searches that find nothing are cheap
		return nil, nil
	}
	var given []driver.Value
	for _, i := range s.all.Uses {
		given = append(given, args[i])
	}
	b, tried := s.hashed[string(s.nameOf(s.all.Plan, given))]
	if given == nil && !needed {
		s.whole = b
	}
	if tried || len(s.hashed) == maxHashed || !switches.Take(fastpath.HashWhole) {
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
