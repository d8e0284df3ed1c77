package delta

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"io"
	"strconv"

	"graven/internal/format/record"
	"graven/internal/util/pipeline"
)

// errNoArtifact reports that a frame of artifacts has ended, or is malformed from here on.
var errNoArtifact = errors.New("no further artifact")

// artifact is an entry in a frame of artifacts.
type artifact struct {
	bytes    []byte
	id       record.ID // of bytes
	disposed bool      // bytes is the line that stands for a disposed artifact
}

// artifactOverhead is about the memory of an artifact without its bytes.
const artifactOverhead = 128

// artifactReader reads and hashes the entries of a frame of artifacts.
type artifactReader struct {
	in    *bufio.Reader
	left  int64      // bytes of the frame, at most
	ahead []artifact // hashed, and not yet returned
	err   error      // what follows them; nil if there is more to read
}

// next returns the next entry.
func (r *artifactReader) next() (a artifact, err error) {
	if len(r.ahead) > 0 {
		a, r.ahead = r.ahead[0], r.ahead[1:]
	} else if a, err = r.read(); err == nil {
		a.id = record.IDOf(a.bytes)
	}
	return a, err
}

// read returns the next entry of the frame without its id. It repeats its first error.
func (r *artifactReader) read() (a artifact, err error) {
	if r.err != nil {
		return a, r.err
	}
	defer func() { r.err = err }()
	line, err := headerLine(r.in)
	if err != nil && !errors.Is(err, io.EOF) {
		return a, err
	}
	if bytes.HasPrefix(line, []byte("disposed ")) {
		return artifact{bytes: line, disposed: true}, nil
	}
	length, err := strconv.ParseUint(string(bytes.TrimSuffix(line, []byte{'\n'})), 10, 31)
	r.left -= int64(len(line)) + int64(length)
	if err != nil || r.left < 0 {
		return a, errNoArtifact
	}
	a.bytes = make([]byte, length)
	_, err = io.ReadFull(r.in, a.bytes)
	return a, err
}

// hashAhead reads about limit bytes of entries, and has workers hash them. A failed read is left for next to report.
func (r *artifactReader) hashAhead(q *pipeline.Queue, limit int64) error {
	for limit > 0 && r.err == nil {
		var batch []artifact
		var size int64
		for size < min(limit, batchBytes) {
			a, err := r.read()
			if err != nil {
				break
			}
			batch, size = append(batch, a), size+int64(len(a.bytes))+artifactOverhead
		}
		limit -= size
		hash := func(context.Context) {
			for i := range batch {
				batch[i].id = record.IDOf(batch[i].bytes)
			}
		}
		collect := func() error {
			r.ahead = append(r.ahead, batch...)
			return nil
		}
		if err := q.Add(size, hash, collect); err != nil {
			return err
		}
	}
	return q.Flush()
}

// largerThan returns the entries that were hashed ahead and exceed a size. It returns none unless the frame is known to
// have no disposed artifact, because the mirror could otherwise store a placeholder for one of them.
func (r *artifactReader) largerThan(size uint64) map[record.ID][]byte {
	if r.err == nil {
		return nil
	}
	large := map[record.ID][]byte{}
	for _, a := range r.ahead {
		if a.disposed {
			return nil
		}
		if uint64(len(a.bytes)) > size {
			large[a.id] = a.bytes
		}
	}
	return large
}
