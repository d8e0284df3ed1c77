package tables

import (
	"maps"
	"slices"
	"strings"

	"graven/internal/engine/ledger"
)

// A catalogue is derived from an earlier one by reading only the keys that differ. The two share all other definitions.

// CatalogKeys is the range that holds the definitions and the counters.
func CatalogKeys() (from, to []byte) { return []byte("/"), []byte("0") }

// Redefined returns the keys in [CatalogKeys] that were written or rolled back since the last call.
func (r *Reader) Redefined() []string {
	keys := slices.Collect(maps.Keys(r.redefined))
	r.redefined = nil
	return keys
}

// Overtaken reports whether the reader has moved past another writer's change of the catalogue, after making its own.
// The transaction cannot commit then, and the two changes may contradict each other.
func (r *Reader) Overtaken() bool {
	e, err := r.View.Get([]byte(CatalogKey))
	return err == nil && r.Writes[CatalogKey] != nil && e.Seq > r.required(CatalogKey)
}

// Updated returns what [ReadCatalog] would for r, which differs from the source of c at most in some keys.
// The transaction does not come to depend on what it reads.
func (c *Catalog) Updated(r *Reader, keys []string) (*Catalog, error) {
	keys = slices.DeleteFunc(slices.Clone(keys), func(key string) bool { return strings.HasPrefix(key, CounterPrefix) })
	if len(keys) == 0 {
		return c, nil
	}
	next, stale := c.Clone(), map[string]bool{}
	for _, key := range keys {
		next.forget(key, stale)
	}
	return next.readAll(r, func(yield func(Item, error) bool) {
		for _, key := range slices.Sorted(maps.Keys(stale)) {
			it, there, err := r.Peek([]byte(key))
			absent := err == nil && !there
			if !absent && !yield(it, err) {
				return
			}
		}
	})
}

// forget removes the document at a key, and the definitions that are linked to it. It adds their keys to stale.
func (c *Catalog) forget(key string, stale map[string]bool) {
	if stale[key] {
		return
	}
	stale[key] = true
	if key == CatalogKey {
		c.Counters = firstCounters()
	}
	if f := c.byKey.Get(key); f != nil {
		c.Remove(f.prefix, f.name)
	}
	for _, user := range c.linkedTo(key) {
		c.forget(user, stale)
	}
}

// Advanced returns the catalogue at w, if c is that of the earlier position since. It returns nil if the view cannot
// list what has changed, and after an error, which is left to [ReadCatalog] to report.
func (c *Catalog) Advanced(since uint64, w View) *Catalog {
	now, local := w.(stored)
	if !local || since > w.Seq() {
		return nil
	}
	then, err := now.View.At(since)
	if err != nil {
		return nil
	}
	var keys []string
	from, to := CatalogKeys()
	for e, err := range now.ListChanged(then, ledger.Query{From: from, To: to, Deleted: true}) {
		if err != nil {
			return nil
		}
		keys = append(keys, string(e.Key))
	}
	next, _ := c.Updated(&Reader{View: w}, keys)
	return next
}

// Layered is a view that has temporary objects on top of the ledger.
type Layered interface {
	// Layers returns the view of the ledger alone, and the temporary keys in [CatalogKeys].
	Layers() (ledger View, temporary []string)
}

// Layers is [Layered.Layers] for any view. It also leaves out the scratch file, which holds no definitions.
func Layers(w View) (ledger View, temporary []string) {
	if o, is := w.(*overlay); is {
		w = o.View
	}
	if l, is := w.(Layered); is {
		return l.Layers()
	}
	return w, nil
}
