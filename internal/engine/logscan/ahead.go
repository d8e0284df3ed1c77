package logscan

import (
	"bytes"
	"context"
	"io"

	"graven/internal/storage/journal"
	"graven/internal/util/pipeline"
	"graven/merkle"
	"graven/record"
)

// Hashed is a line of the log with what a [Scanner] would compute from it alone.
type Hashed struct {
	Text  []byte // without its line feed
	frame record.Frame
	leaf  merkle.Hash
	err   error // why it has no frame
}

// Take is [Scanner.Line] for the next line from [HashAhead].
func (s *Scanner) Take(h *Hashed, at journal.Pos) error {
	if h.err != nil {
		return LineError(s.Next, at, "%v", h.err)
	}
	return s.HashedLine(s.Next, h.frame, h.Text, h.leaf, at)
}

// HashAhead passes the lines of a file to each, in order, while workers hash the following ones. After the last
// complete line it returns the error of [LineReader.Next], which is [io.EOF] at the end of the file.
func HashAhead(ctx context.Context, file io.Reader, each func(*Hashed) error) error {
	const batchBytes, maxBytes, lineOverhead = 128 << 10, 4 << 20, 256
	lines := NewLineReader(file)
	return pipeline.Run(ctx, maxBytes, func(q *pipeline.Queue) (readErr error) {
		for readErr == nil {
			var batch []Hashed
			var size int64
			for size < batchBytes {
				var line []byte
				if line, readErr = lines.Next(); readErr != nil {
					break
				}
				batch, size = append(batch, Hashed{Text: bytes.Clone(line[:len(line)-1])}), size+int64(len(line))+lineOverhead
			}
			if err := q.Add(size, func(context.Context) { hashLines(batch) }, func() error { return passOn(batch, each) }); err != nil {
				return err
			}
		}
		return readErr
	})
}

func hashLines(batch []Hashed) {
	for i := range batch {
		h := &batch[i]
		h.leaf = merkle.LeafHash(h.Text)
		h.frame, h.err = record.ParseFrame(h.Text)
	}
}

func passOn(batch []Hashed, each func(*Hashed) error) error {
	for i := range batch {
		if err := each(&batch[i]); err != nil {
			return err
		}
	}
	return nil
}
