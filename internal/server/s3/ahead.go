package s3

import (
	"bytes"
	"context"
	"io"
	"sync"

	"graven/internal/engine/vault"
)

// A large value is read up to aheadBuffers × aheadSize bytes ahead of the vault.
const aheadBuffers, aheadSize = 3, 1 << 20

var aheadPool = sync.Pool{New: func() any { return new([aheadSize]byte) }}

// stageAhead stages a value of size bytes, or of an unknown size if that is negative. Another goroutine reads a large
// one, so its digests are computed while the vault hashes and writes it. from is not used after stageAhead returns.
func stageAhead(ctx context.Context, v *vault.Vault, key []byte, from io.Reader, size int64) (vault.Content, error) {
	if 0 <= size && size <= aheadSize {
		return v.StageKey(ctx, from, "", key)
	}
	if size < 0 { // the file of a form is often small, and then needs none of the large buffers
		head := make([]byte, smallObject+1)
		n, err := readFull(from, head)
		if isEnd(err) {
			return v.StageKey(ctx, bytes.NewReader(head[:n]), "", key)
		}
		if err != nil {
			return vault.Content{}, err
		}
		from = io.MultiReader(bytes.NewReader(head), from)
	}
	a := &ahead{free: make(chan []byte, aheadBuffers), full: make(chan []byte, aheadBuffers)}
	for range aheadBuffers {
		buf := aheadPool.Get().(*[aheadSize]byte)
		defer aheadPool.Put(buf)
		a.free <- buf[:]
	}
	var reading sync.WaitGroup
	defer reading.Wait()
	stop := make(chan struct{})
	defer close(stop)
	reading.Go(func() { a.fill(from, stop) })
	return v.StageKey(ctx, a, "", key)
}

// ahead passes buffers between a goroutine that fills them and a reader.
type ahead struct {
	free, full chan []byte // each has room for all buffers
	err        error       // that ended the source; set before full is closed
	buf, rest  []byte      // the reader's buffer, and what is left of it
}

func (a *ahead) fill(from io.Reader, stop <-chan struct{}) {
	defer close(a.full)
	for a.err == nil {
		select {
		case buf := <-a.free:
			var n int
			n, a.err = readFull(from, buf)
			a.full <- buf[:n]
		case <-stop:
			return
		}
	}
}

func (a *ahead) Read(p []byte) (int, error) {
	for len(a.rest) == 0 {
		if a.buf != nil {
			a.free <- a.buf[:aheadSize]
		}
		var open bool
		if a.buf, open = <-a.full; !open {
			return 0, a.err
		}
		a.rest = a.buf
	}
	n := copy(p, a.rest)
	a.rest = a.rest[n:]
	return n, nil
}

// isEnd reports whether a source has ended intact. A wrapped EOF is a broken connection.
func isEnd(err error) bool { return err == io.EOF } //nolint:errorlint // see above

// readFull is [io.ReadFull], but returns every error as it is. So [io.EOF] means that the source ended intact.
func readFull(from io.Reader, buf []byte) (n int, err error) {
	for err == nil && n < len(buf) {
		var more int
		more, err = from.Read(buf[n:])
		n += more
	}
	return n, err
}
