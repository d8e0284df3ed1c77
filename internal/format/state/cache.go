package state

import "graven/internal/util/cache"

// DefaultCache is the size of a [Cache] in bytes if none is given.
const DefaultCache = 64 << 20

// Cache holds parsed pages for all Maps of one set of files. A reference must
// mean the same bytes for as long as the Cache is in use. It is safe for
// concurrent use.
type Cache struct {
	pages *cache.Pages
	files uint64 // added to the number of a file
}

// NewCache returns a Cache for about so many bytes of memory; 0:
// [DefaultCache].
func NewCache(bytes int64) *Cache {
	if bytes <= 0 {
		bytes = DefaultCache
	}
	return CacheIn(cache.NewPages(bytes))
}

// CacheIn returns a Cache that shares its memory with others.
func CacheIn(pages *cache.Pages) *Cache { return &Cache{pages, pages.Files()} }

func (c *Cache) key(ref Ref) cache.Page {
	return cache.Page{File: c.files + uint64(ref.File), Off: ref.Off}
}

// get returns a page, or nil.
func (c *Cache) get(ref Ref) *page {
	if p, ok := c.pages.Get(c.key(ref)); ok {
		return p.(*page)
	}
	return nil
}

// put keeps a page, and drops others for it.
func (c *Cache) put(ref Ref, p *page) { c.pages.Put(c.key(ref), p, p.weight()+entryBytes) }

// remove drops a page that has changed.
func (c *Cache) remove(ref Ref) { c.pages.Remove(c.key(ref)) }

// entryBytes is about what an entry takes besides its page.
const entryBytes = 200
