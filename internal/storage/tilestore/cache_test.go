package tilestore

import (
	"testing"

	"graven/internal/format/merkle"
)

func TestLimitCache(t *testing.T) {
	for bytes, want := range map[int64]int{0: 32, 1 << 20: 64, 1 << 30: cacheTiles} {
		s := &Store{cache: newCache()}
		s.LimitCache(bytes)
		for n := range uint64(3 * cacheTiles) {
			s.cache.Put(merkle.TileID{Index: n}, nil)
		}
		if got := s.cache.Len(); got > want || got < want/2 {
			t.Errorf("with %d bytes the cache has %d tiles, expected %d", bytes, got, want)
		}
	}
}
