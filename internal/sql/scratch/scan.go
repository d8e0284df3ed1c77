package scratch

import "slices"

// cursor is a position in a run.
type cursor struct {
	run       *run
	block, at int
	items     []Item // of the block
}

func (c *cursor) valid() bool { return 0 <= c.at && c.at < len(c.items) }
func (c *cursor) item() *Item { return &c.items[c.at] }

// move goes at most one item forward or back. Beyond the ends of its run, the cursor is not valid.
func (s *Store) move(c *cursor, step int) (err error) {
	switch c.at += step; {
	case c.at < 0 && c.block > 0:
		c.block--
		c.items, err = s.items(c.run.blocks[c.block])
		c.at = len(c.items) - 1
	case c.at == len(c.items) && c.block+1 < len(c.run.blocks):
		c.block, c.at = c.block+1, 0
		c.items, err = s.items(c.run.blocks[c.block])
	}
	return err
}

// Scanner returns the newest item of each key in a range, deletions included.
type Scanner struct {
	store    *Store
	cursors  []cursor // the newest run first
	from, to string
	reverse  bool
	err      error
}

// Scan reads the keys in [from, to). An empty bound is open.
func (s *Store) Scan(in Snapshot, from, to string, reverse bool) *Scanner {
	sc := &Scanner{store: s, from: from, to: to, reverse: reverse}
	for _, r := range slices.Backward(in) {
		if r.last < from || to != "" && r.blocks[0].first >= to {
			continue
		}
		start := from
		if reverse {
			if start = to; to == "" {
				start = r.last + "\x00"
			}
		}
		c, err := s.seek(r, start, reverse)
		if sc.err = err; err != nil {
			break
		}
		sc.cursors = append(sc.cursors, c)
	}
	return sc
}

// Next returns the next item. When it reports false, check [Scanner.Err].
func (sc *Scanner) Next() (Item, bool) {
	var next *Item
	for i := range sc.cursors {
		if c := &sc.cursors[i]; c.valid() && (next == nil || sc.Before(c.item().Key, next.Key)) {
			next = c.item()
		}
	}
	if sc.err != nil || next == nil || next.Key < sc.from || sc.to != "" && next.Key >= sc.to {
		return Item{}, false
	}
	step := 1
	if sc.reverse {
		step = -1
	}
	for i := range sc.cursors {
		if c := &sc.cursors[i]; sc.err == nil && c.valid() && c.item().Key == next.Key {
			sc.err = sc.store.move(c, step)
		}
	}
	return *next, sc.err == nil
}

// Before reports whether the scan comes to key a before key b.
func (sc *Scanner) Before(a, b string) bool {
	if sc.reverse {
		return a > b
	}
	return a < b
}

// Err returns the error that has ended the scan, if one has.
func (sc *Scanner) Err() error { return sc.err }
