package tableload

import (
	"context"
	"errors"
	"io"

	"graven/cmd/graven/internal/sqlcmd/tabular"
)

const (
	// A piece ends with pieceRows rows, or when it has taken pieceBytes of the file.
	pieceRows  = 256
	pieceBytes = 128 << 10
	// piecesAhead lets the next batch be read while one is inserted.
	piecesAhead = 24
)

// piece is a series of prepared rows.
type piece[T any] struct {
	rows   []T
	offset int64 // in the file, where it begins
	err    error // that follows the rows; io.EOF after the last
}

// each calls do for every row of the file, and returns the reader at its end. Another goroutine reads ahead, and calls
// prepare for the rows in their order. The error is the first that one goroutine would have met.
func each[T any](ctx context.Context, l *Load, what string, prepare func(tabular.Row) (T, error), do func(T) error) (*tabular.Rows, error) {
	reading, stop := context.WithCancel(ctx)
	rows, pieces := l.file.Rows(), make(chan piece[T], piecesAhead)
	go func() {
		defer close(pieces)
		for p := (piece[T]{}); p.err == nil && reading.Err() == nil; {
			p = readPiece(rows, prepare)
			pieces <- p
		}
	}()
	defer func() {
		stop()
		for range pieces {
		}
	}()
	for p := range pieces {
		if ctx.Err() != nil {
			break
		}
		if l.opts.Progress != nil {
			l.opts.Progress(what, p.offset, l.size)
		}
		for _, row := range p.rows {
			if err := do(row); err != nil {
				return nil, err
			}
		}
		if errors.Is(p.err, io.EOF) {
			return rows, nil
		} else if p.err != nil {
			return nil, p.err
		}
	}
	return nil, ctx.Err()
}

func readPiece[T any](rows *tabular.Rows, prepare func(tabular.Row) (T, error)) piece[T] {
	p := piece[T]{offset: rows.Offset()}
	for len(p.rows) < pieceRows && rows.Offset()-p.offset < pieceBytes {
		var row tabular.Row
		var prepared T
		if row, p.err = rows.Next(); p.err == nil {
			prepared, p.err = prepare(row)
		}
		if p.err != nil {
			break
		}
		p.rows = append(p.rows, prepared)
	}
	return p
}
