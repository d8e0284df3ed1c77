// Package scratch keeps the writes of a large transaction in a temporary file, in key order.
//
// The file only grows. Each call of [Store.Add] appends a sorted run, and returns a new [Snapshot]. Earlier snapshots
// stay valid, so a savepoint or a cursor just keeps its own. Runs of similar size are merged, which bounds the cost of a
// lookup. A merge copies only keys, because a key names its value by its offset.
//
// Memory holds two small caches, the first key of each block of keys, and a Bloom filter of two bytes for each key.
//
//	store := scratch.New(file)
//	snapshot, err := store.Add(nil, sorted)
//	item, found, err := store.Get(snapshot, "key")
package scratch

import (
	"encoding/binary"
	"hash/maphash"
	"io"
	"slices"
	"sort"
	"strings"

	"graven/internal/util/cache"
)

const (
	pageSize   = 4096 // the unit of reading, and about the size of a block of keys
	cacheBytes = 4 << 20
	fanOut     = 8 // so many runs of one level are merged into one of the next
)

// File is an empty temporary file.
type File interface {
	io.ReaderAt
	io.WriterAt
	io.Closer
}

// Store is a file of runs. It is for one goroutine at a time.
type Store struct {
	file   File
	end    int64 // a multiple of pageSize
	users  int
	seed   maphash.Seed
	pages  *cache.Cache[uint64, []byte] // by offset
	blocks *cache.Cache[uint64, []Item] // likewise
}

// Snapshot is the content of a store at one time: its runs, the oldest first. It never changes, and nil is empty.
type Snapshot []*run

// Item is a key with the place of its value.
type Item struct {
	Key     string
	Deleted bool
	Value   Extent
	Note    int // so many bytes at the end of the value are the Note of its [Pair]
}

// Extent is a part of the file.
type Extent struct{ At, Size int64 }

type run struct {
	level  int
	keys   int
	blocks []block
	last   string
	filter []uint64 // a Bloom filter with all bits of a key in one word
}

type block struct {
	first string
	keys  int
	Extent
}

// New returns a store that owns the file. It has one user.
func New(f File) *Store {
	return &Store{
		file: f, users: 1, seed: maphash.MakeSeed(),
		pages: cache.New[uint64, []byte](cacheBytes, cache.Spread), blocks: cache.New[uint64, []Item](cacheBytes, cache.Spread),
	}
}

// ID is a random number that tells the store from others.
func (s *Store) ID() uint64 { return maphash.String(s.seed, "ID") }

// Retain adds a user.
func (s *Store) Retain() { s.users++ }

// Release removes a user, and closes the file after the last one.
func (s *Store) Release() {
	if s.users--; s.users == 0 {
		_ = s.file.Close() // its content is not needed
	}
}

// bits returns the word of a run's filter, and the bits in it, that stand for a key with this hash.
func (r *run) bits(hash uint64) (word *uint64, mask uint64) {
	for shift := 0; shift < 30; shift += 6 {
		mask |= 1 << (hash >> shift & 63)
	}
	return &r.filter[(hash>>32)*uint64(len(r.filter))>>32], mask
}

// Get returns the newest item of a key, which may be a deletion.
func (s *Store) Get(in Snapshot, key string) (it Item, found bool, err error) {
	hash := maphash.String(s.seed, key)
	for _, r := range slices.Backward(in) {
		if key > r.last {
			continue
		}
		if word, mask := r.bits(hash); *word&mask != mask {
			continue
		}
		c, err := s.seek(r, key, false)
		if err != nil {
			return Item{}, false, err
		}
		if c.valid() && c.item().Key == key {
			return *c.item(), true, nil
		}
	}
	return Item{}, false, nil
}

// Read returns a part of the file, which the caller must not change.
func (s *Store) Read(e Extent) ([]byte, error) {
	if e.Size == 0 {
		return []byte{}, nil
	}
	start := e.At - e.At%pageSize
	if e.At+e.Size > start+pageSize {
		b := make([]byte, e.Size)
		_, err := s.file.ReadAt(b, e.At)
		return b, err
	}
	page, cached := s.pages.Get(uint64(start))
	if !cached {
		page = make([]byte, pageSize)
		if _, err := s.file.ReadAt(page, start); err != nil {
			return nil, err
		}
		s.pages.Put(uint64(start), page, pageSize)
	}
	return slices.Clip(page[e.At-start:][:e.Size]), nil
}

// An item is stored as the length of its key, the key, Value.At, Value.Size, and Note+1 or 0 for a deletion. The numbers
// are unsigned varints. Only the process that wrote the file can read it, so this format has no version.
func appendItem(b []byte, it Item) []byte {
	b = append(binary.AppendUvarint(b, uint64(len(it.Key))), it.Key...)
	b = binary.AppendUvarint(binary.AppendUvarint(b, uint64(it.Value.At)), uint64(it.Value.Size))
	if it.Deleted {
		return append(b, 0)
	}
	return binary.AppendUvarint(b, uint64(it.Note+1))
}

func (s *Store) items(of block) ([]Item, error) {
	if items, cached := s.blocks.Get(uint64(of.At)); cached {
		return items, nil
	}
	b, err := s.Read(of.Extent)
	if err != nil {
		return nil, err
	}
	text, at := string(b), 0
	number := func() int64 {
		n, size := binary.Uvarint(b[at:])
		at += size
		return int64(n)
	}
	items := make([]Item, 0, of.keys)
	for range of.keys {
		size := int(number())
		it := Item{Key: text[at : at+size]}
		at += size
		it.Value, it.Note = Extent{number(), number()}, int(number())-1
		it.Deleted = it.Note < 0
		items = append(items, it)
	}
	const itemSize = 48
	s.blocks.Put(uint64(of.At), items, int64(len(text)+itemSize*len(items)))
	return items, nil
}

// seek returns a cursor at the first key of a run that is not less than key, or in reverse at the last one that is less.
func (s *Store) seek(r *run, key string, reverse bool) (c cursor, err error) {
	c = cursor{run: r, block: max(0, sort.Search(len(r.blocks), func(i int) bool { return r.blocks[i].first > key })-1)}
	if c.items, err = s.items(r.blocks[c.block]); err != nil {
		return c, err
	}
	c.at, _ = slices.BinarySearchFunc(c.items, key, func(it Item, key string) int { return strings.Compare(it.Key, key) })
	if reverse {
		return c, s.move(&c, -1)
	}
	return c, s.move(&c, 0)
}
