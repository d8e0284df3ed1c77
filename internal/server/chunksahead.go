package server

import (
	"context"

	"graven/internal/util/pipeline"
)

const (
	// inOrderFrom is how many bytes a client must read in order before it is expected to continue.
	inOrderFrom = 1 << 20
	// maxChunksAhead bounds the chunks that are verified for one download. Each takes a buffer of 128 KiB, which the
	// download's lease for a whole chunk covers.
	maxChunksAhead = 16
)

// chunkPreparer is the part of [ledger.Value] that verifies a chunk without reading it into memory.
type chunkPreparer interface{ Prepare(off int64, ahead int) }

// chunksAhead verifies the next chunks of a download on other cores, while the present one is sent. It only saves
// time: a read verifies whatever is not verified yet, and reports all damage. It is for one goroutine at a time.
type chunksAhead struct {
	from, next int64 // the bytes that were read in order
	promised   int64 // the offset up to which reads will continue, if that is known

	first int64            // the number of the chunk of tasks[0]
	tasks []*pipeline.Task // for consecutive chunks
}

// expect announces that a range will be read in order.
func (a *chunksAhead) expect(off, size int64) { a.from, a.next, a.promised = off, off, off+size }

// reading notes a read that is about to begin.
func (a *chunksAhead) reading(ctx context.Context, value chunkPreparer, off, size int64) {
	if off != a.next {
		a.expect(off, 0)
	}
	a.next = off + size
	present := off / maxChunk
	if present+1 < a.first {
		a.stop()
	}
	for len(a.tasks) > 0 && a.first < present {
		a.tasks[0].Stop()
		a.first, a.tasks = a.first+1, a.tasks[1:]
	}
	if len(a.tasks) == 0 {
		a.first = present + 1
	}
	for last := a.lastWanted(ctx, present); a.first+int64(len(a.tasks)) <= last; {
		chunk := int(a.first) + len(a.tasks)
		a.tasks = append(a.tasks, pipeline.Start(ctx, func(context.Context) { value.Prepare(0, chunk) }))
	}
}

// lastWanted returns the last chunk that should be verified by now. Without a promise, the distance grows with what
// the client has read, so that a short range causes little needless work.
func (a *chunksAhead) lastWanted(ctx context.Context, present int64) int64 {
	last := max(present, (a.promised-1)/maxChunk)
	if run := a.next - a.from; run >= inOrderFrom {
		last = max(last, present+2) // the client's next request may continue this range
		if a.promised < a.next {
			last += run / maxChunk
		}
	}
	const spare = 2 // so that every core has a chunk while finished ones are sent
	return min(last, present+int64(min(pipeline.Workers(ctx)+spare, maxChunksAhead)))
}

// stop returns when no chunk is being verified.
func (a *chunksAhead) stop() {
	for _, task := range a.tasks {
		task.Stop()
	}
	a.tasks = nil
}
