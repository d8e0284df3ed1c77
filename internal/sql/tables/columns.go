package tables

import (
	"bytes"
	"hash/maphash"
	"iter"
	"slices"
	"sync"
	"sync/atomic"

	"graven/internal/engine/ledger"
)

// Chunk is some columns of all rows in a range of keys. It does not change.
type Chunk struct {
	Rows    int
	Vectors []*Vector // by the place of the column; nil for one that was not read. The last is at [IDPlace].

	keys Span
	seq  uint64 // the position at which it was read
}

// IDPlace is the place by which to ask for the ids of a table's rows, as if they were a column.
func IDPlace(t *Table) int { return len(t.Columns) + 1 + len(t.Indexes) }

// ID returns the [KeyID] of row i, if the ids were read.
func (c *Chunk) ID(i int) int64 { return int64(c.Vectors[len(c.Vectors)-1].words[i]) }

var keySeed = maphash.MakeSeed()

// KeyID makes a number of a key. Two keys of one number would be taken for one row by an outer join: of a billion rows
// that happens once in tens of tables.
func KeyID(key []byte) int64 { return int64(maphash.Bytes(keySeed, key)) }

// Has reports whether some columns of a table are kept, although perhaps for an earlier position.
func (c *Columns) Has(t *Table, places []int) bool {
	k := c.find(t)
	return len(k.chunks) > 0 && k.chunks[0].has(places)
}

func (c *Chunk) has(places []int) bool {
	return !slices.ContainsFunc(places, func(i int) bool { return c.Vectors[i] == nil })
}

func (c *Chunk) size() int {
	n := 160 + len(c.keys.To) + 8*len(c.Vectors)
	for _, v := range c.Vectors {
		if v != nil {
			n += v.size()
		}
	}
	return n
}

// Columns reads tables column by column, and keeps what it has read of whole tables, up to a
// bound. The zero value is ready, and safe for concurrent use.
//
// The values of a chunk were hashed when it was read. It is used at a later position only after
// the ledger's index has confirmed that no key in its range was put or deleted since. A commit
// makes the same test for a range that a transaction has read.
type Columns struct {
	// ChunkRows and MaxBytes replace the defaults if they are not 0. Tests set them before use.
	ChunkRows, MaxBytes int

	own    shelf
	shared uint64 // its number among the users of sharedShelf; 0 if it has its own

	// spent is the cost of the ranges that were read without chunks since one was read with them, by table number.
	// Tables that share an element only get their chunks sooner or later.
	spent [64]atomic.Int64
}

// shelf holds the kept tables of one or several [Columns].
type shelf struct {
	mu     sync.Mutex
	tables []*keptTable // guarded by mu; the most recently used is the last
}

var (
	sharedShelf shelf
	sharers     atomic.Uint64
)

// Share makes maxBytes the bound for c together with all others in the process that share. Call it before use.
func (c *Columns) Share(maxBytes int) { c.MaxBytes, c.shared = maxBytes, sharers.Add(1) }

func (c *Columns) shelf() *shelf {
	if c.shared != 0 {
		return &sharedShelf
	}
	return &c.own
}

// DefaultChunkRows is the size of a [Chunk] outside tests.
const DefaultChunkRows = 4096

const (
	defaultMaxBytes = 64 << 20
	maxKeptTables   = 256
)

// keptTable is what is kept of one definition of a table. It does not change.
type keptTable struct {
	table  *Table
	user   uint64   // see Columns.shared
	seq    uint64   // each chunk is valid from its own seq up to this one
	chunks []*Chunk // from the first key on without a gap, but perhaps not to the last key
	size   int
	past   bool // it was kept in addition to a later position, and serves only its own
}

// Chunks yields the columns at some places for the rows of a range, in key order. An error is
// the last that it yields.
func (c *Columns) Chunks(w *ledger.View, t *Table, keys Span, places []int) iter.Seq2[*Chunk, error] {
	if prefix := t.RowPrefix(0); !bytes.Equal(keys.From, prefix) || !bytes.Equal(keys.To, After(prefix)) {
		return c.read(w, t, keys, places)
	}
	return func(yield func(*Chunk, error) bool) {
		now, full := &keptTable{table: t, user: c.shared, seq: w.Seq()}, false
		for chunk, err := range c.refresh(w, c.findAt(t, w.Seq()), keys, places) {
			if err != nil {
				yield(nil, err)
				return
			}
			if full = full || now.size+chunk.size() > c.maxBytes(); !full {
				now.chunks, now.size = append(now.chunks, chunk), now.size+chunk.size()
			}
			if !yield(chunk, nil) {
				if full { // the rest would add nothing
					break
				}
				return
			}
		}
		c.keep(now)
	}
}

// refresh yields the kept chunks that are valid in a view, and reads the ranges between them.
func (c *Columns) refresh(w *ledger.View, old *keptTable, keys Span, places []int) iter.Seq2[*Chunk, error] {
	return func(yield func(*Chunk, error) bool) {
		from, wanted := keys.From, old.with(places, c.maxBytes())
		readTo := func(to []byte) bool {
			if bytes.Equal(from, to) {
				return true
			}
			for chunk, err := range c.read(w, old.table, Span{from, to}, wanted) {
				if !yield(chunk, err) || err != nil {
					return false
				}
			}
			return true
		}
		joined := false
		for _, chunk := range old.chunks {
			if !chunk.has(places) || chunk.seq > w.Seq() {
				continue
			}
			// A small chunk after a range that is read anyway joins it, or chunks would only ever split.
			if joined = !joined && chunk.Rows < c.chunkRows()/4 && !bytes.Equal(from, chunk.keys.From); joined {
				continue
			}
			changed, err := w.Changed(chunk.keys.From, chunk.keys.To, old.seq)
			if err != nil {
				yield(nil, LedgerError(err))
				return
			}
			if changed {
				continue
			}
			if !readTo(chunk.keys.From) || !yield(chunk, nil) {
				return
			}
			from = chunk.keys.To
		}
		readTo(keys.To)
	}
}

// with adds the columns that are kept to some places, so that queries of different columns do
// not displace each other. It adds none if the table already takes much of the bound.
func (k *keptTable) with(places []int, maxBytes int) []int {
	all := slices.Clone(places)
	if len(k.chunks) == 0 || k.size > maxBytes/2 {
		return all
	}
	for i, v := range k.chunks[0].Vectors {
		if v != nil && !slices.Contains(all, i) {
			all = append(all, i)
		}
	}
	return all
}

// read reads a range from the ledger.
func (c *Columns) read(w *ledger.View, t *Table, keys Span, places []int) iter.Seq2[*Chunk, error] {
	return InBatches(w, keys, c.chunkRows(), func(b Batch) (*Chunk, error) {
		chunk := &Chunk{Rows: len(b.Entries), Vectors: make([]*Vector, IDPlace(t)+1), keys: b.Span, seq: w.Seq()}
		var builders []builder
		var built []int // their places
		for _, place := range places {
			switch index := place - len(t.Columns) - 1; {
			case place < len(t.Columns):
				builders, built = append(builders, newVectorBuilder(t.Columns[place].Typ, place, chunk.Rows)), append(built, place)
			case place == KeyPlace(t, 0):
				chunk.Vectors[place] = rowKeys(b.Entries)
			case place == IDPlace(t):
				ids := &Vector{form: asInt, words: make([]uint64, chunk.Rows)}
				for i := range b.Entries {
					ids.words[i] = uint64(KeyID(b.Entries[i].Key))
				}
				chunk.Vectors[place] = ids
			default:
				builders, built = append(builders, t.newKeysBuilder(&t.Indexes[index], chunk.Rows)), append(built, place)
			}
		}
		if len(builders) == 0 { // the keys tell how many rows there are
			return chunk, nil
		}
		err := t.EachRow(w, b.Entries, func(i int, row []Member) error {
			for _, vector := range builders {
				if err := vector.add(i, row); err != nil {
					return err
				}
			}
			return nil
		})
		for k, place := range built {
			chunk.Vectors[place] = builders[k].finish()
		}
		return chunk, err
	})
}

func (c *Columns) chunkRows() int {
	if c.ChunkRows > 0 {
		return c.ChunkRows
	}
	return DefaultChunkRows
}

func (c *Columns) maxBytes() int {
	if c.MaxBytes > 0 {
		return c.MaxBytes
	}
	return defaultMaxBytes
}

// find returns what is kept of a table, which may be nothing.
func (c *Columns) find(t *Table) *keptTable {
	s := c.shelf()
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, k := range s.tables {
		if k.table == t && k.user == c.shared && !k.past {
			return k
		}
	}
	return &keptTable{table: t}
}

// findAt is find for a reader at a position, which may be in the past.
func (c *Columns) findAt(t *Table, seq uint64) *keptTable {
	newest, s := c.find(t), c.shelf()
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, k := range s.tables {
		if k.table == t && k.user == c.shared && k.seq == seq {
			return k
		}
	}
	return newest
}

// keep stores the chunks of a table. The tables that were not used for the longest time make room. If chunks of a later
// position are there, they stay, and these only take memory that is free.
func (c *Columns) keep(now *keptTable) {
	s := c.shelf()
	s.mu.Lock()
	defer s.mu.Unlock()
	same := func(k *keptTable) bool { return k.table == now.table && k.user == now.user }
	now.past = slices.ContainsFunc(s.tables, func(k *keptTable) bool { return same(k) && k.seq > now.seq })
	s.tables = slices.DeleteFunc(s.tables, func(k *keptTable) bool { return same(k) && k.past == now.past })
	if now.past {
		s.tables = slices.Insert(s.tables, 0, now)
	} else {
		s.tables = append(s.tables, now)
	}
	size := 0
	for i, k := range slices.Backward(s.tables) {
		if size += k.size; size > c.maxBytes() || len(s.tables)-i > maxKeptTables {
			s.tables = slices.Delete(s.tables, 0, i+1)
			return
		}
	}
}
