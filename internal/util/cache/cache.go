// Package cache keeps what was read, up to a bound of memory.
//
// Values go in the order of CLOCK (Corbató 1968): a hand goes round, passes those that
// were used since it last came by, and takes the first that was not. A new value comes
// in right behind the hand, which reaches it last: however many others come in, it stays
// for a round. One that is put in and never asked for again goes then, so who walks over
// everything does not drive out what others need.
package cache

import (
	"sync"
	"sync/atomic"
)

// Cache holds values that never change, by their keys. It is safe for concurrent use. A
// hit takes no lock and writes nothing but a flag that is not set yet.
type Cache[K comparable, V any] struct {
	hash   func(K) uint64
	limit  atomic.Int64
	kept   atomic.Int64 // see Keep; at most a quarter of limit
	shards [1 << shardBits]shard[K, V]
}

const shardBits = 4

// New returns an empty cache for values that cost so much together, in bytes. The hash
// spreads keys over shards and buckets; only its highest bits count.
func New[K comparable, V any](limit int64, hash func(K) uint64) *Cache[K, V] {
	c := &Cache[K, V]{hash: hash}
	c.limit.Store(limit)
	for i := range c.shards {
		c.shards[i].table.Store(newTable[K, V](firstBits))
	}
	return c
}

// Limit returns what the values may cost together.
func (c *Cache[K, V]) Limit() int64 { return c.limit.Load() }

// SetLimit changes that. Values beyond a lower limit go when the next ones come in.
func (c *Cache[K, V]) SetLimit(limit int64) { c.limit.Store(limit) }

// Spread is a hash of numbers whose highest bits depend on all of theirs (Fibonacci
// hashing, Knuth 1973).
func Spread(n uint64) uint64 { return n * 0x9E3779B97F4A7C15 }

// Get returns the value of a key; false if it is not here.
func (c *Cache[K, V]) Get(key K) (value V, ok bool) {
	hash := c.hash(key)
	s := c.shard(hash)
	e := s.table.Load().find(hash, key)
	if e == nil { // certain only if the table is not growing
		s.mu.RLock()
		e = s.table.Load().find(hash, key)
		s.mu.RUnlock()
	}
	if e == nil {
		return value, false
	}
	if !e.used.Load() {
		e.used.Store(true)
	}
	return e.value, true
}

// Put adds a value that costs so much, and lets others go for it. One that is here stays.
func (c *Cache[K, V]) Put(key K, value V, cost int64) {
	hash := c.hash(key)
	s := c.shard(hash)
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.table.Load().find(hash, key) != nil {
		return // somebody else was faster
	}
	for most := (c.limit.Load() - c.kept.Load()) >> shardBits; s.hand != nil && s.cost+cost > most; {
		s.tick()
	}
	s.add(&entry[K, V]{key: key, hash: hash, value: value, cost: cost})
}

// Remove lets a value go that will not be asked for again.
func (c *Cache[K, V]) Remove(key K) {
	hash := c.hash(key)
	s := c.shard(hash)
	s.mu.Lock()
	defer s.mu.Unlock()
	if e := s.table.Load().find(hash, key); e != nil {
		s.remove(e)
	}
}

// Keep takes so much of the limit for a value that the caller keeps himself, for as long as he
// likes: the next values that come in drive out the more. All that is kept so is at most a
// quarter of the limit; if it would be more, Keep is false and takes nothing.
func (c *Cache[K, V]) Keep(cost int64) bool {
	most := c.limit.Load() / 4
	if c.kept.Load()+cost > most { // nearly always, once it is full: nothing is written
		return false
	}
	if c.kept.Add(cost) <= most {
		return true
	}
	c.kept.Add(-cost)
	return false
}

// Release gives back what Keep took.
func (c *Cache[K, V]) Release(cost int64) { c.kept.Add(-cost) }

// Kept returns how much Keep has taken.
func (c *Cache[K, V]) Kept() int64 { return c.kept.Load() }

// Len returns how many values there are.
func (c *Cache[K, V]) Len() (n int) {
	for i := range c.shards {
		s := &c.shards[i]
		s.mu.RLock()
		n += s.count
		s.mu.RUnlock()
	}
	return n
}

func (c *Cache[K, V]) shard(hash uint64) *shard[K, V] { return &c.shards[hash>>(64-shardBits)] }

// shard is a part of the entries. They stand in a ring.
//
// Invariant: table and ring hold the same, and cost is what they cost: behind a Put at
// most the shard's part of the limit, or one entry alone.
type shard[K comparable, V any] struct {
	mu    sync.RWMutex // guards what follows and the ring
	cost  int64
	count int
	table atomic.Pointer[table[K, V]] // also read without mu
	hand  *entry[K, V]                // the next to be looked at; nil: there is none
}

type entry[K comparable, V any] struct {
	key        K
	value      V
	used       atomic.Bool                 // since the hand last came by
	chain      atomic.Pointer[entry[K, V]] // the next in its bucket
	hash       uint64
	cost       int64
	next, prev *entry[K, V]
}

// add puts an entry right behind the hand. The caller holds mu.
func (s *shard[K, V]) add(e *entry[K, V]) {
	if s.count++; s.count > s.table.Load().capacity() {
		s.table.Store(s.table.Load().grown())
	}
	s.table.Load().insert(e)
	s.cost += e.cost
	if s.hand == nil {
		e.next, e.prev = e, e
		s.hand = e
		return
	}
	e.next, e.prev = s.hand, s.hand.prev
	e.prev.next, e.next.prev = e, e
}

// tick moves the hand on by one entry, which goes unless it was used. The caller holds
// mu; there is an entry.
func (s *shard[K, V]) tick() {
	e := s.hand
	s.hand = e.next
	if !e.used.Swap(false) {
		s.remove(e)
	}
}

// remove takes an entry out of the ring and the table. The caller holds mu.
func (s *shard[K, V]) remove(e *entry[K, V]) {
	if e.next == e {
		s.hand = nil
	} else if s.hand == e {
		s.hand = e.next
	}
	e.prev.next, e.next.prev = e.next, e.prev
	s.cost -= e.cost
	s.count--
	s.table.Load().remove(e)
}
