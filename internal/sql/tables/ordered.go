package tables

import (
	"iter"
	"sync"

	"github.com/tidwall/btree"
)

// Ordered is a map with sorted keys that is copied in constant time. A nil *Ordered is empty, and cannot be changed.
// It is safe for concurrent use while nobody changes it.
type Ordered[V any] struct {
	tree    *btree.Map[string, V] // it takes no locks, and calls the method Copy of a V that has one
	cloning sync.Mutex            // the tree's Copy writes a field that only Copy and changes read
}

func newOrdered[V any]() *Ordered[V] {
	const degree = 8 // small, because the first change after a copy also copies the nodes on its path
	return &Ordered[V]{tree: btree.NewMap[string, V](degree)}
}

func (m *Ordered[V]) clone() *Ordered[V] {
	if m == nil {
		return newOrdered[V]()
	}
	m.cloning.Lock()
	defer m.cloning.Unlock()
	return &Ordered[V]{tree: m.tree.Copy()}
}

func (m *Ordered[V]) set(key string, value V) { m.tree.Set(key, value) }

func (m *Ordered[V]) delete(key string) { m.tree.Delete(key) }

// Get returns the value of a key, or the zero value.
func (m *Ordered[V]) Get(key string) (value V) {
	if m != nil {
		value, _ = m.tree.Get(key)
	}
	return value
}

// All yields the keys with their values. The map must not change meanwhile.
func (m *Ordered[V]) All() iter.Seq2[string, V] { return m.between("", "", false) }

// Values returns a new list of the values, in the order of their keys.
func (m *Ordered[V]) Values() (list []V) {
	for _, value := range m.All() {
		list = append(list, value)
	}
	return list
}

// between yields the keys in [from, to), which must not change meanwhile. An empty bound is open.
func (m *Ordered[V]) between(from, to string, reverse bool) iter.Seq2[string, V] {
	return func(yield func(string, V) bool) {
		give := func(key string, value V) bool {
			if to != "" && key >= to {
				return reverse
			}
			return key >= from && yield(key, value)
		}
		switch {
		case m == nil:
		case !reverse:
			m.tree.Ascend(from, give)
		case to == "":
			m.tree.Reverse(give)
		default:
			m.tree.Descend(to, give)
		}
	}
}

// first returns the first of between, or zero values.
func (m *Ordered[V]) first(from, to string, reverse bool) (key string, value V) {
	for key, value = range m.between(from, to, reverse) {
		break
	}
	return key, value
}

// prefixed yields the keys that begin with a prefix, whose last byte is ASCII.
func (m *Ordered[V]) prefixed(prefix string) iter.Seq2[string, V] {
	return m.between(prefix, string(After([]byte(prefix))), false)
}
