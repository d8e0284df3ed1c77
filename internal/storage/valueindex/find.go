package valueindex

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"iter"
	"math"
	"time"

	"graven/internal/format/record"
	"graven/internal/storage/segment"
)

// Query selects puts and appends.
type Query struct {
	Value         record.ID // those of this value
	EncryptedSize uint64    // and those of encrypted values with this stored size; 0: none
	End           uint64    // in the records before this one
}

// Hit is an op that a query selects.
type Hit struct {
	Seq    uint64 // the transaction's record
	Number int    // of the op in the transaction, from 0
	Time   time.Time
	Op     record.Op
}

func (q Query) hits(digits, line []byte, ops [][]byte) (hits []Hit, err error) {
	var frame record.Frame
	for i, text := range ops {
		v, ok := valueOf(text)
		if !ok || !bytes.Equal(v.hex, digits) && (!v.encrypted || q.EncryptedSize == 0 || v.size != q.EncryptedSize) {
			continue
		}
		if hits == nil {
			if frame, err = record.ParseFrame(line); err != nil {
				return nil, err
			}
		}
		op, err := record.ParseOp(text)
		if err != nil {
			return nil, fmt.Errorf("record %d, op %d: %w", frame.Seq, i, err)
		}
		hits = append(hits, Hit{Seq: frame.Seq, Number: i, Time: frame.Time, Op: op})
	}
	return hits, nil
}

// Find yields the ops that a query selects, from the oldest to the newest. An error is the last thing that it yields,
// and is always one of the log or of ctx.
func (x *Index) Find(ctx context.Context, log Log, q Query) iter.Seq2[Hit, error] {
	return func(yield func(Hit, error) bool) {
		s := &search{ctx: ctx, x: x, log: log, q: q, digits: []byte(q.Value.Hex()), yield: yield}
		if err := s.run(); err != nil && !errors.Is(err, errStop) {
			yield(Hit{}, err)
		}
	}
}

// search is one call of Find.
type search struct {
	ctx    context.Context
	x      *Index
	log    Log
	q      Query
	digits []byte // of q.Value
	yield  func(Hit, error) bool
	next   uint64 // the hits in the records before this one have been yielded
}

func (s *search) run() error {
	parts, relists := s.x.usable(s.log), 0
	for at := uint64(0); at < s.q.End; { // at is the first record of a group
		if err := s.ctx.Err(); err != nil {
			return err
		}
		for len(parts) > 0 && parts[0].To <= at {
			parts = parts[1:]
		}
		to := s.log.Size()
		if len(parts) > 0 && parts[0].From > at {
			to = parts[0].From
		} else if len(parts) > 0 {
			to = parts[0].To
			fileErr, err := s.lookUp(parts[0])
			if err != nil {
				return err
			}
			if fileErr == nil {
				at, s.next = to, to
				continue
			}
			if errors.Is(fileErr, fs.ErrNotExist) && relists < maxRelists { // it was merged meanwhile
				parts, relists = s.x.usable(s.log), relists+1
				continue
			}
			if unusable(fileErr) {
				s.x.condemn(parts[0].address, fileErr)
			}
		}
		if err := s.scan(at, to); err != nil || to == s.log.Size() {
			return err
		}
		at, s.next = to, to
	}
	return nil
}

// usable returns the files that a reader can use. If some are gone or damaged, the next update looks at the folder.
func (x *Index) usable(log Log) []part {
	covered := x.covered.Load()
	s, _ := x.survey(log) // without files, the log is scanned
	at := uint64(0)
	for _, p := range s.parts {
		if p.From == at {
			at = p.To
		}
	}
	if at+1 < covered {
		x.covered.Store(0)
	}
	return s.parts
}

// lookUp visits the records that a file names. After a fileErr, the rest of its records can still be scanned.
func (s *search) lookUp(p part) (fileErr, err error) {
	f, err := s.x.open(p.address, nil)
	if err != nil {
		return err, nil
	}
	defer f.close()
	if f.part != p {
		return fs.ErrNotExist, nil // it was replaced since the survey
	}
	byID, bySize := newCursor(f.rows, idKey(s.digits)), &cursor{seq: noRow}
	if s.q.EncryptedSize > 0 {
		bySize = newCursor(f.rows, encSizeKey(s.q.EncryptedSize))
	}
	for {
		if err := errors.Join(byID.err, bySize.err); err != nil {
			return err, nil
		}
		seq := min(byID.seq, bySize.seq)
		if seq >= s.q.End {
			return nil, nil
		}
		if seq >= s.next {
			line, err := s.log.Record(seq)
			if err == nil {
				err = s.visit(seq, line)
			}
			if err != nil {
				return nil, err
			}
		}
		byID.pass(seq)
		bySize.pass(seq)
	}
}

// scan visits the records [from, to).
func (s *search) scan(from, to uint64) error {
	return s.log.Groups(from, to, func(first uint64, lines [][]byte) error {
		for i, line := range lines {
			if seq := first + uint64(i); seq >= s.q.End {
				return errStop
			} else if seq < s.next {
				continue
			} else if err := s.visit(seq, line); err != nil {
				return err
			}
		}
		return nil
	})
}

// visit yields the hits in a record.
func (s *search) visit(seq uint64, line []byte) error {
	if err := s.ctx.Err(); err != nil {
		return err
	}
	ops, err := opLinesIn(s.log, seq, line)
	if err != nil {
		return err
	}
	hits, err := s.q.hits(s.digits, line, ops)
	for _, h := range hits {
		if !s.yield(h, nil) {
			return errStop
		}
	}
	s.next = seq + 1
	return err
}

// cursor walks the rows of one key from the oldest record to the newest, which is backwards through the file.
type cursor struct {
	rows *segment.Iter
	key  []byte
	seq  uint64 // of the current row
	err  error
}

// noRow is the seq of a cursor that has ended.
const noRow = math.MaxUint64

func newCursor(r *segment.Reader, k key) *cursor {
	c := &cursor{rows: r.Iter(), key: k.appendTo(nil), seq: noRow}
	var may bool
	if may, c.err = r.May(segment.HashOf(c.key)); may {
		c.moved(c.rows.SeekBefore(c.key, 0)) // record 0 is no transaction
	}
	return c
}

func (c *cursor) moved(ok bool) {
	c.seq, c.err = noRow, c.rows.Err()
	if ok && bytes.Equal(c.rows.Row().Key, c.key) {
		c.seq = c.rows.Row().Seq
	}
}

// pass moves on if the current row is that of record seq.
func (c *cursor) pass(seq uint64) {
	if c.seq == seq {
		c.moved(c.rows.Prev())
	}
}

// Summarize describes the values in the first size records. The last of them must be a commit line.
func (x *Index) Summarize(ctx context.Context, log Log, size uint64) (sum Summary, err error) {
	scan := func(first uint64, lines [][]byte) error {
		for i, line := range lines {
			ops, err := opLinesIn(log, first+uint64(i), line)
			if err != nil {
				return err
			}
			for _, op := range ops {
				if v, ok := valueOf(op); ok {
					sum.count(v)
				}
			}
		}
		return ctx.Err()
	}
	at := uint64(0)
	for _, p := range x.usable(log) {
		if p.To > size {
			break
		}
		if err := log.Groups(at, p.From, scan); err != nil {
			return sum, err
		}
		sum.add(p.summary)
		at = p.To
	}
	err = log.Groups(at, size, scan)
	return sum, err
}
