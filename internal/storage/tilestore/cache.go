package tilestore

import (
	"graven/internal/format/merkle"
	"graven/internal/util/cache"
)

const (
	tileBytes = 16 << 10 // in memory
	// cacheTiles bounds a store's own cache to 8 MiB.
	cacheTiles = 512
)

// tileCache holds verified full tiles. These never change, so one cache serves readers of
// every size.
type tileCache struct {
	*cache.Pages
	files uint64
}

// LimitCache lets the cache use fewer bytes than the 8 MiB that it has by default. Call it before the store is used.
func (s *Store) LimitCache(bytes int64) {
	const least = 32
	s.cache.SetLimit(min(max(bytes, least*tileBytes), cacheTiles*tileBytes))
}

// ShareCache makes the store keep its tiles in a cache that others use too. Call it before the store is used.
func (s *Store) ShareCache(pages *cache.Pages) { s.cache = &tileCache{pages, pages.Files()} }

func newCache() *tileCache { return &tileCache{Pages: cache.NewPages(cacheTiles * tileBytes)} }

func (c *tileCache) page(id merkle.TileID) cache.Page {
	return cache.Page{File: c.files + uint64(id.Level), Off: id.Index}
}

// Get returns a tile if the cache has it.
func (c *tileCache) Get(id merkle.TileID) (*tile, bool) {
	v, ok := c.Pages.Get(c.page(id))
	t, _ := v.(*tile)
	return t, ok
}

// Put adds a tile.
func (c *tileCache) Put(id merkle.TileID, t *tile) { c.Pages.Put(c.page(id), t, tileBytes) }
