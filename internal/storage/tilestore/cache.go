package tilestore

import (
	"graven/internal/cache"
	"graven/merkle"
)

// cacheTiles bounds the cache: 16 KiB each, 8 MiB together.
const cacheTiles = 512

// tileCache holds verified full tiles. These never change, so one cache serves readers of
// every size.
type tileCache = cache.Cache[merkle.TileID, *tile]

// LimitCache lets the cache use fewer bytes than the 8 MiB that it has by default. Call it before the store is used.
func (s *Store) LimitCache(bytes int64) {
	const tileBytes, least = 16 << 10, 32
	if tiles := max(bytes/tileBytes, least); tiles < cacheTiles {
		s.cache = newCacheOf(tiles)
	}
}

func newCache() *tileCache { return newCacheOf(cacheTiles) }

func newCacheOf(tiles int64) *tileCache {
	return cache.New[merkle.TileID, *tile](tiles, func(id merkle.TileID) uint64 { return cache.Spread(id.Index<<8 | uint64(id.Level)) })
}
