package cache

import "sync/atomic"

// table is a shard's hash table, with a chain of entries in each bucket. Only the holder of the
// shard's lock changes it, and find needs no lock. Compared with a map under a shared lock, a hit
// reads half as many lines of the processor's cache, and writes none.
type table[K comparable, V any] struct {
	bits    uint
	buckets []atomic.Pointer[entry[K, V]] // 2^bits
}

// firstBits is the size of an empty shard's table.
const firstBits = 2

func newTable[K comparable, V any](bits uint) *table[K, V] {
	return &table[K, V]{bits, make([]atomic.Pointer[entry[K, V]], 1<<bits)}
}

// capacity is the number of entries above which the table should grow.
func (t *table[K, V]) capacity() int { return len(t.buckets) / 2 }

// bucket chooses by the bits after those that chose the shard.
func (t *table[K, V]) bucket(hash uint64) *atomic.Pointer[entry[K, V]] {
	return &t.buckets[hash<<shardBits>>(64-t.bits)]
}

// find returns the entry of a key, or nil. Without the lock, it may miss an entry that grown is moving.
func (t *table[K, V]) find(hash uint64, key K) *entry[K, V] {
	e := t.bucket(hash).Load()
	for e != nil && e.key != key {
		e = e.chain.Load()
	}
	return e
}

func (t *table[K, V]) insert(e *entry[K, V]) {
	first := t.bucket(e.hash)
	e.chain.Store(first.Load())
	first.Store(e)
}

// remove leaves e's own link as it is, so that a find that has reached e can continue.
func (t *table[K, V]) remove(e *entry[K, V]) {
	link := t.bucket(e.hash)
	for link.Load() != e {
		link = &link.Load().chain
	}
	link.Store(e.chain.Load())
}

// grown moves all entries to a table of twice the size. An entry that has moved links only to
// entries that moved before it, so a concurrent find still ends.
func (t *table[K, V]) grown() *table[K, V] {
	larger := newTable[K, V](t.bits + 1)
	for i := range t.buckets {
		for e := t.buckets[i].Load(); e != nil; {
			next := e.chain.Load()
			larger.insert(e)
			e = next
		}
	}
	return larger
}
