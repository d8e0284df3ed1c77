package server

import (
	"math/rand/v2"
	"slices"
	"sync"
	"testing"

	"graven/internal/util/pipeline"
)

type preparedChunks struct {
	mu      sync.Mutex
	numbers []int
}

func (p *preparedChunks) Prepare(off int64, ahead int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.numbers = append(p.numbers, int(off/maxChunk)+ahead)
}

// Each later chunk of an announced range is verified once, with at most two more, and few at a time.
func TestChunksAheadWorkers(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	for _, workers := range []int{1, 2, 16, 100} {
		ctx := pipeline.WithWorkers(t.Context(), workers)
		for range 20 {
			var ahead chunksAhead
			var got preparedChunks
			from := rng.Int64N(10 * maxChunk)
			end := from + 1 + rng.Int64N(40*maxChunk)
			ahead.expect(from, end-from)
			for off := from; off < end; off = ahead.next {
				ahead.reading(ctx, &got, off, min(end-off, 1+rng.Int64N(maxChunk)))
				if len(ahead.tasks) > 1+maxChunksAhead {
					t.Fatalf("%d workers verify %d chunks at once", workers, len(ahead.tasks))
				}
				for _, task := range ahead.tasks {
					_ = task.Wait() // the context does not end
				}
			}
			ahead.stop()
			var want []int
			for n := from/maxChunk + 1; n*maxChunk < end; n++ {
				want = append(want, int(n))
			}
			slices.Sort(got.numbers)
			if more := len(got.numbers) - len(want); more < 0 || more > 2 || !slices.Equal(got.numbers[:len(want)], want) {
				t.Fatalf("%d workers, bytes %d to %d: chunks %v, expected %v", workers, from, end, got.numbers, want)
			}
		}
	}
}

// Without an announcement, only reads in order have chunks verified, also after a step back.
func TestChunksAheadUnannounced(t *testing.T) {
	ctx := pipeline.WithWorkers(t.Context(), 16)
	var ahead chunksAhead
	defer ahead.stop()
	for _, chunk := range []int64{5, 50, 0} {
		for i, want := range []int{0, 2} {
			ahead.reading(ctx, &preparedChunks{}, chunk*maxChunk+int64(i)*inOrderFrom/2, inOrderFrom/2)
			if len(ahead.tasks) != want || ahead.first != chunk+1 {
				t.Errorf("read %d of chunk %d: %d tasks from chunk %d, expected %d", i, chunk, len(ahead.tasks), ahead.first, want)
			}
		}
	}
}
