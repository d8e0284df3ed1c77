package hashjoin

import (
	"context"
	"database/sql/driver"
	"errors"
	"maps"
	"slices"

	"graven/internal/sql/engine"
	"graven/internal/sql/fastpath"
	"graven/internal/sql/packed"
)

// Space is where a session keeps hashed rows.
type Space struct {
	Engine   *engine.Engine
	Conn     *engine.Conn
	Switches *fastpath.Switches
	Bytes    int64        // of memory for one hash table
	Tick     func() error // counts a row that is read; an error ends the statement

	// Planned counts the [Gathered] tables that were planned, and Completed how often one has got all its rows.
	Planned, Completed int
	// NoGathering tells the planner to leave every subquery as it is.
	NoGathering bool
	// Epoch is raised when rows that were read may have been erased since. They are then read and hashed again.
	Epoch int
}

// buckets maps hashes to rows, in the order in which they were added. Its memory has no pointers.
type buckets struct {
	space  *Space
	data   []byte
	rows   []stored
	chains map[int64]chain
	taken  int64 // of the engine's memory

	file     *file // has the older rows; nil: all are in memory
	noFile   bool  // none may or can be created
	anyBytes bool  // so Space.Bytes does not apply
}

// stored is a row in memory. It ends where the next one begins.
type stored struct {
	start int
	next  int32 // of the same bucket; 0: none
}

// chain is the part of a bucket that is in memory.
type chain struct{ first, last, count int32 }

func newBuckets(s *Space) *buckets { return &buckets{space: s, chains: map[int64]chain{}} }

func (b *buckets) add(hash int64, row []driver.Value) error {
	n := int32(len(b.rows))
	b.rows, b.data = append(b.rows, stored{start: len(b.data)}), packed.Append(b.data, row)
	c, known := b.chains[hash]
	if known {
		b.rows[c.last].next = n
	} else {
		c.first = n
	}
	c.last, c.count = n, c.count+1
	b.chains[hash] = c

	const perRow, perChain = 16, 40
	size := int64(len(b.data) + perRow*len(b.rows) + perChain*len(b.chains))
	size += size / 4 // slices grow ahead
	if size > b.space.Bytes && !b.anyBytes && b.space.Switches.Take(fastpath.HashSpill) {
		return b.spill()
	}
	if size > b.taken+engine.CountedBy {
		if !b.space.Engine.Memory.Change(b.taken, size) {
			return b.spill()
		}
		b.taken = size
	}
	return nil
}

func (b *buckets) row(n int32) []byte {
	if int(n)+1 < len(b.rows) {
		return b.data[b.rows[n].start:b.rows[n+1].start]
	}
	return b.data[b.rows[n].start:]
}

// spill moves the rows in memory to the file. Without a directory for it they stay, as long as the engine has memory.
func (b *buckets) spill() (err error) {
	if b.noFile {
		return engine.ErrMemory
	}
	first := b.file == nil
	if first {
		if b.file, err = newFile(b.space.Engine); err != nil {
			return err
		}
	}
	if err = b.writeChains(); first && errors.Is(err, engine.ErrTempDir) {
		_ = b.file.conn.Close() // it has failed already
		b.file, b.noFile, b.anyBytes = nil, true, true
		return nil
	}
	b.data, b.rows = b.data[:0], b.rows[:0]
	clear(b.chains)
	return err
}

func (b *buckets) writeChains() error {
	const pieceBytes = 64 << 10
	var piece []byte
	for _, hash := range slices.Sorted(maps.Keys(b.chains)) {
		c, count := b.chains[hash], int64(0)
		for n := c.first; c.count > 0; n, c.count = b.rows[n].next, c.count-1 {
			if piece, count = append(piece, b.row(n)...), count+1; c.count > 1 && len(piece) < pieceBytes {
				continue
			}
			if err := b.file.write(hash, count, piece); err != nil {
				return err
			}
			piece, count = piece[:0], 0
		}
	}
	return b.space.Conn.Context().Err()
}

// count returns the number of rows with a hash.
func (b *buckets) count(hash int64) (int64, error) {
	n := int64(b.chains[hash].count)
	if b.file == nil {
		return n, nil
	}
	row, err := first(b.file.count, hash)
	if err != nil {
		return 0, err
	}
	return n + row[0].(int64), nil
}

// Close frees the memory and the file.
func (b *buckets) Close() error {
	b.space.Engine.Memory.Change(b.taken, 0)
	file := b.file
	if *b = (buckets{space: b.space}); file == nil {
		return nil
	}
	return file.conn.Close()
}

// bucketReader goes through the rows of one bucket.
type bucketReader struct {
	of      *buckets
	hash    int64
	inFile  bool
	after   int64 // the last piece that was read
	piece   []byte
	inChain chain
	row     []any
}

func (b *buckets) read(hash int64) bucketReader {
	return bucketReader{of: b, hash: hash, inFile: b.file != nil, inChain: b.chains[hash]}
}

func (r *bucketReader) next() (bool, error) {
	if len(r.piece) == 0 && r.inFile {
		row, err := first(r.of.file.read, r.hash, r.after)
		if err != nil {
			return false, err
		}
		if r.inFile = row != nil; r.inFile {
			r.after, r.piece = row[0].(int64), row[1].([]byte)
		}
	}
	if c := &r.inChain; len(r.piece) == 0 {
		if c.count == 0 {
			return false, nil
		}
		r.piece, c.first, c.count = r.of.row(c.first), r.of.rows[c.first].next, c.count-1
	}
	r.row, r.piece = packed.Read(r.row[:0], r.piece)
	return true, nil
}

// file holds pieces of buckets in a temporary table. It has its own connection, because the session's cannot change
// its schema while a statement runs.
type file struct {
	conn                *engine.Conn
	insert, read, count *engine.Stmt
	pieces              int64
}

func newFile(e *engine.Engine) (_ *file, err error) {
	f := &file{}
	if f.conn, err = e.Open(); err != nil {
		return nil, err
	}
	prepare := func(text string) (s *engine.Stmt) {
		if err == nil {
			s, err = f.conn.Prepare(text)
		}
		return s
	}
	for _, text := range []string{
		"PRAGMA temp.journal_mode=OFF", "CREATE TEMP TABLE p(hash INTEGER,n INTEGER,count INTEGER,data BLOB,PRIMARY KEY(hash,n)) WITHOUT ROWID", "BEGIN",
	} {
		if s := prepare(text); err == nil {
			_, err = first(s)
		}
	}
	f.insert = prepare("INSERT INTO p SELECT ?1,?2,?3,?4")
	f.read = prepare("SELECT n,data FROM p WHERE hash=?1 AND n>?2 ORDER BY n LIMIT 1")
	f.count = prepare("SELECT coalesce(sum(count),0) FROM p WHERE hash=?1")
	if err != nil {
		return nil, errors.Join(err, f.conn.Close())
	}
	return f, nil
}

func (f *file) write(hash, count int64, rows []byte) error {
	f.pieces++
	_, err := first(f.insert, hash, f.pieces, count, rows)
	return err
}

// first returns the first row of a statement that takes no noticeable time, or nil.
func first(s *engine.Stmt, args ...any) ([]driver.Value, error) {
	rows, err := s.Run(context.Background(), args)
	if err != nil {
		return nil, err
	}
	row, err := rows.Next()
	if closed := rows.Close(); err == nil {
		err = closed
	}
	return row, err
}
