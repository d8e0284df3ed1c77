package target

import (
	"context"
	"fmt"
	"iter"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/format/record"
)

// Finder searches the puts and appends of a view. Its methods are those of [ledger.View].
type Finder interface {
	Find(ctx context.Context, value record.ID, encryptedSize uint64) iter.Seq2[ledger.Hit, error]
	EncryptedValues(ctx context.Context) (uint64, error)
	LargestValue(ctx context.Context) (uint64, error)
}

// FinderOf returns the finder of a view. With scan it reads and verifies every record, so that it relies neither on the
// value index nor on a server.
func FinderOf(w View, scan bool) Finder {
	if stored, ok := w.(StoredView); ok && !scan {
		return stored
	}
	if remote, ok := w.(*remoteView); ok && !scan {
		return &remoteFinder{view: remote, scanner: scanner{view: w}}
	}
	return &scanner{view: w}
}

// scanner is a [Finder] that reads the whole log.
type scanner struct {
	view View

	scanned            bool // a scan has reached the end, and has left these:
	encrypted, largest uint64
}

func (s *scanner) Find(ctx context.Context, value record.ID, encryptedSize uint64) iter.Seq2[ledger.Hit, error] {
	return func(yield func(ledger.Hit, error) bool) {
		s.scanned, s.encrypted, s.largest = false, 0, 0
		for seq := range s.view.Seq() + 1 {
			frame, ops, err := s.read(ctx, seq)
			if err != nil {
				yield(ledger.Hit{}, err)
				return
			}
			for i, op := range ops {
				if s.largest = max(s.largest, op.Size); op.Enc != "" {
					s.encrypted++
				}
				selected := op.HasValue() && op.Value == value || op.Enc != "" && encryptedSize > 0 && op.Size == encryptedSize
				if selected && !yield(ledger.Hit{Seq: seq, Number: i, Time: frame.Time, Op: op}, nil) {
					return
				}
			}
		}
		s.scanned = true
	}
}

// read returns the ops of a record, and none if it is not a transaction.
func (s *scanner) read(ctx context.Context, seq uint64) (f record.Frame, ops []record.Op, err error) {
	if err := ctx.Err(); err != nil {
		return f, nil, err
	}
	line, err := s.view.Record(seq)
	if err != nil {
		return f, nil, err
	}
	if f, err = record.ParseFrame(line); err != nil {
		return f, nil, fmt.Errorf("record %d: %w: %w", seq, base.ErrDamaged, err)
	}
	if f.Kind == record.KindTx && f.V == record.Version {
		ops, err = s.view.Ops(seq)
	}
	return f, ops, err
}

// scanOnce reads the log unless an earlier call has read all of it.
func (s *scanner) scanOnce(ctx context.Context) error {
	if s.scanned {
		return nil
	}
	for _, err := range s.Find(ctx, record.ID{}, 0) {
		if err != nil {
			return err
		}
	}
	return nil
}

func (s *scanner) EncryptedValues(ctx context.Context) (uint64, error) {
	err := s.scanOnce(ctx)
	return s.encrypted, err
}

func (s *scanner) LargestValue(ctx context.Context) (uint64, error) {
	err := s.scanOnce(ctx)
	return s.largest, err
}
