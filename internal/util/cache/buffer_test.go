package cache

import (
	"runtime"
	"testing"
)

func TestBufferIsReusedAndFreed(t *testing.T) {
	var b Buffer
	first := b.Take()
	*first = append(*first, make([]byte, 1<<20)...)
	if again := b.Take(); again != first || len(*again) != 0 || cap(*again) < 1<<20 {
		t.Errorf("while in use: %d bytes of %d", len(*again), cap(*again))
	}
	runtime.GC()
	if size := cap(*b.Take()); size != 0 {
		t.Errorf("%d bytes have outlived a collection", size)
	}
}
