package eventfiling

import (
	"bytes"
	"sync"

	"github.com/klauspost/compress/gzip"

	"graven/internal/format/record/events"
)

// A batch below smallBatch bytes is only wrapped. Its Huffman tables would cost a search more than they save.
const smallBatch = 512

var compressors, wrappers = writerPool(6), writerPool(gzip.NoCompression)

func writerPool(level int) *sync.Pool {
	return &sync.Pool{New: func() any {
		w, _ := gzip.NewWriterLevel(nil, level) // the level is valid
		return w
	}}
}

// compress returns lines as gzip, or as they are if that would be too long for a batch.
func compress(lines []byte) (value []byte, compressed bool) {
	pool := compressors
	if len(lines) < smallBatch {
		pool = wrappers
	}
	w := pool.Get().(*gzip.Writer)
	defer pool.Put(w)
	out := bytes.NewBuffer(make([]byte, 0, len(lines)/4))
	w.Reset(out)
	_, _ = w.Write(lines) // a buffer does not fail
	for out.Len()*events.MaxRatio < len(lines) {
		_ = w.Flush() // each further call pads with an empty block
	}
	_ = w.Close()
	if out.Len() > events.MaxBatch {
		return lines, false
	}
	return out.Bytes(), true
}
