package heaptest_test

import (
	"runtime"
	"sync"
	"sync/atomic"
	"testing"

	"graven/internal/testkit/heaptest"
)

func TestLiveCountsWhatIsKept(t *testing.T) {
	before := heaptest.Live()
	kept := make([]byte, 8<<20)
	if got := heaptest.Live() - before; got < 7<<20 || got > 9<<20 {
		t.Errorf("8 MiB are kept, and %d bytes are counted", got)
	}
	runtime.KeepAlive(kept)
}

func TestLiveLeavesOutGarbageOfOtherGoroutines(t *testing.T) {
	before := heaptest.Live()
	var last atomic.Pointer[[64 << 10]byte]
	var worker sync.WaitGroup
	worker.Go(func() {
		for range 20_000 {
			last.Store(new([64 << 10]byte))
		}
	})
	defer worker.Wait()
	for range 20 {
		if got := heaptest.Live() - before; got > 1<<20 {
			t.Fatalf("64 KiB are kept, and %d bytes are counted", got)
		}
	}
}
