package check

import (
	"bytes"
	"context"
	"io"

	"graven/internal/engine/logscan"
	"graven/internal/format/merkle"
	"graven/internal/format/record"
	"graven/internal/storage/journal"
	"graven/internal/util/pipeline"
)

// parsedLine is a line of the log that a worker has parsed and hashed.
type parsedLine struct {
	text []byte // with its line feed
	leaf merkle.Hash
	rec  *record.Record
	err  error // why it does not parse
}

// fileEnd says why the lines of a log file ended before the check's limit.
type fileEnd struct {
	at   journal.Pos
	rest int   // bytes after the last line feed
	err  error // of [logscan.LineReader.Next]; nil if the limit was reached
}

// readLines passes the lines of a log file to [logChecker.line].
func (l *logChecker) readLines(file io.Reader, first uint64) (fileEnd, error) {
	const batchBytes, parsedFactor, maxBytes = 64 << 10, 4, 8 << 20
	r, end, left := logscan.NewLineReader(file), fileEnd{at: journal.Pos{File: first}}, l.limit-l.lines
	err := pipeline.Run(l.ctx, maxBytes, func(q *pipeline.Queue) error {
		for left > 0 && end.err == nil {
			var batch []parsedLine
			from := end.at
			for ; left > 0 && end.at.Offset-from.Offset < batchBytes; left-- {
				text, err := r.Next()
				if err != nil {
					end.rest, end.err = len(text), err
					break
				}
				batch = append(batch, parsedLine{text: bytes.Clone(text)})
				end.at.Offset += int64(len(text))
			}
			size := parsedFactor * (end.at.Offset - from.Offset)
			if err := q.Add(size, func(context.Context) { parseLines(batch) }, func() error { return l.batch(batch, from) }); err != nil {
				return err
			}
		}
		return nil
	})
	return end, err
}

func parseLines(batch []parsedLine) {
	for i := range batch {
		p := &batch[i]
		line := p.text[:len(p.text)-1]
		p.leaf = merkle.LeafHash(line)
		p.rec, p.err = record.Parse(line)
	}
}

func (l *logChecker) batch(lines []parsedLine, at journal.Pos) error {
	for _, p := range lines {
		l.line(p, at)
		at.Offset += int64(len(p.text))
		if err := l.read(int64(len(p.text))); err != nil {
			return err
		}
	}
	return nil
}
