package lineage

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"slices"
	"sort"

	"graven/internal/sql/sqlstate"
)

// A Fingerprint identifies the values of a row. It is a truncated SHA-256 hash, so a writer cannot construct two
// different rows with the same one.
type Fingerprint [24]byte

// FingerprintOf returns the fingerprint of a list of values, in which nil is NULL.
func FingerprintOf(values []*string) Fingerprint {
	b := make([]byte, 0, 256)
	for _, v := range values {
		if v == nil {
			b = append(b, 0)
			continue
		}
		b = append(binary.AppendUvarint(b, uint64(len(*v))+1), *v...)
	}
	sum := sha256.Sum256(b)
	return Fingerprint(sum[:len(Fingerprint{})])
}

// MaxBag is the number of rows that a [Bag] holds. Each takes at most 64 bytes, and what its note points to.
const MaxBag = 4_000_000

// A Bag is a multiset of rows, each with a note. It matches rows by their values where their keys cannot be
// compared. All calls of Add must come before the first call of Take. The zero value is empty.
type Bag[T any] struct {
	items  []bagItem[T]
	sorted bool
	left   int
}

type bagItem[T any] struct {
	print Fingerprint
	taken bool
	note  T
}

// Add puts a row into the bag.
func (b *Bag[T]) Add(f Fingerprint, note T) error {
	if len(b.items) == MaxBag {
		e := sqlstate.New(sqlstate.LimitExceeded, "more than %d rows must be matched by their values, because the table has no primary key or had another one", MaxBag)
		e.Hint = "Read the table AS OF SYSTEM TIME each position instead."
		return e
	}
	b.items = append(b.items, bagItem[T]{print: f, note: note})
	b.left++
	return nil
}

// Take removes one row with this fingerprint, and reports whether there was one.
func (b *Bag[T]) Take(f Fingerprint) (note T, found bool) {
	if !b.sorted {
		slices.SortFunc(b.items, func(x, y bagItem[T]) int { return bytes.Compare(x.print[:], y.print[:]) })
		b.sorted = true
	}
	i := sort.Search(len(b.items), func(i int) bool { // among equal rows, those that were taken come first
		order := bytes.Compare(b.items[i].print[:], f[:])
		return order > 0 || order == 0 && !b.items[i].taken
	})
	if i == len(b.items) || b.items[i].print != f {
		return note, false
	}
	b.items[i].taken = true
	b.left--
	return b.items[i].note, true
}

// Len returns the number of rows that were added and not taken.
func (b *Bag[T]) Len() int { return b.left }
