package catalogue

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"slices"

	"graven/internal/format/merkle"
	"graven/internal/format/record"
	"graven/internal/storage/segment"
)

const (
	// minAddition is the number of blocks that are worth a file and its syncs. Startup reads fewer from the log.
	minAddition = 4
	// maxAddition is about the number of blocks that an update holds in memory.
	maxAddition = 1 << 15
	// A new file takes in the one before it unless that has more than smallFile rows, and growth times as many as it.
	smallFile, growth = 2048, 4
)

// Update extends the catalogue to the records before to, of which the last is a commit line. They must be synced. It
// removes the files that are not needed or cannot be used. Only one goroutine of the vault's writer may call it at a time.
func Update(ctx context.Context, s Source, to uint64) error {
	for startedOver := false; ; {
		done, err := s.step(ctx, to)
		if errors.Is(err, segment.ErrDamaged) && !startedOver {
			startedOver, err = true, s.Dir.DiscardAll(Folder)
		}
		if done || err != nil {
			return err
		}
	}
}

// step writes at most one file.
func (s Source) step(ctx context.Context, to uint64) (done bool, err error) {
	files := s.openChain()
	defer files.close()
	if err := s.discardOthers(files); err != nil || files.to() >= to {
		return err == nil, err
	}
	added, err := s.collect(ctx, span{files.to(), to}, maxAddition)
	if err != nil || len(added.entries) < minAddition {
		return err == nil, err
	}
	kept, rows := len(files), 2*uint64(len(added.entries))
	for kept > 0 && files[kept-1].Rows() <= max(smallFile, growth*rows) {
		kept--
		rows += files[kept].Rows()
	}
	// A crash after this leaves the files that were taken in. The new one hides them, and the next step discards them.
	return false, s.Dir.ReplaceFrom(span{files[:kept].to(), added.to}.name(), func(w io.Writer) error {
		buffered := bufio.NewWriterSize(w, 64<<10)
		if err := s.write(buffered, files, kept, added); err != nil {
			return err
		}
		return buffered.Flush()
	})
}

// discardOthers removes all files but those of a chain.
func (s Source) discardOthers(files chain) error {
	all, err := s.list()
	for _, at := range all {
		if !slices.ContainsFunc(files, func(f *file) bool { return f.span == at }) {
			err = errors.Join(err, s.Dir.Discard(at.name()))
		}
	}
	return errors.Join(err, s.Dir.Sweep(Folder))
}

// addition is the block records of a range of the log.
type addition struct {
	span
	entries []Entry
}

// collect reads the block records of a range. If there are more than limit, it ends the range early, after a group.
func (s Source) collect(ctx context.Context, of span, limit int) (addition, error) {
	a := addition{span: of}
	for e, err := range s.Log.Blocks(of.from, of.to) {
		if err := errors.Join(err, ctx.Err()); err != nil {
			return a, err
		}
		if e.Seq >= a.to {
			break
		}
		a.entries = append(a.entries, e)
		if len(a.entries) == limit {
			if a.to, err = s.endOfGroup(e.Seq); err != nil {
				return a, err
			}
		}
	}
	return a, nil
}

// endOfGroup returns the record that follows the next commit line.
func (s Source) endOfGroup(seq uint64) (uint64, error) {
	for ; ; seq++ {
		line, err := s.Log.Line(seq)
		if err != nil {
			return 0, err
		}
		if f, err := record.ParseFrame(line); err != nil || f.Kind == record.KindCommit {
			return seq + 1, err
		}
	}
}

// write writes the file that has an addition to a chain, and takes the place of all its files but the first kept.
func (s Source) write(w io.Writer, files chain, kept int, added addition) error {
	totals, err := files.totals()
	if err != nil {
		return err
	}
	rows, err := rowsOf(added.entries, totals)
	if err != nil {
		return err
	}
	rows = append(rows, totals.rows()...)
	slices.SortFunc(rows, func(a, b segment.Row) int { return bytes.Compare(a.Key, b.Key) })
	if err := files.refuseRepeats(rows); err != nil {
		return err
	}
	commit, err := s.Log.Line(added.to - 1)
	if err != nil {
		return err
	}
	h := s.header()
	h.From, h.Before = files[:kept].to(), files[:kept].commit()
	h.To, h.Commit = added.to, merkle.LeafHash(commit)
	keys := uint64(len(rows))
	var sources []*segment.Reader
	for _, f := range files[kept:] {
		sources = append(sources, f.Reader)
		keys += f.Keys()
	}
	return segment.Write(w, h, segment.Summary{}, segment.Filter{Keys: keys}, mergeRows(segment.Merge(sources), rows))
}

// refuseRepeats returns [ErrIrregular] if sorted rows repeat a chunk block, among themselves or of the chain.
func (c chain) refuseRepeats(rows []segment.Row) error {
	for i := 0; i < len(rows) && rows[i].Key[0] == rowChunks; i++ { // other kinds of rows follow these
		_, known, err := c.find(rows[i].Key)
		if err != nil {
			return err
		}
		if known || bytes.Equal(rows[i].Key, rows[i+1].Key) {
			return fmt.Errorf("%w: the block of record %d is recorded twice", ErrIrregular, rows[i].Seq)
		}
	}
	return nil
}

// mergeRows merges sorted rows into those of earlier files. It leaves out the totals of those files.
func mergeRows(earlier segment.Rows, added []segment.Row) segment.Rows {
	return func() iter.Seq2[segment.Row, error] {
		return func(yield func(segment.Row, error) bool) {
			rest := added
			for row, err := range earlier() {
				if err != nil {
					yield(segment.Row{}, err)
					return
				}
				if row.Key[0] == rowTotals {
					break
				}
				for ; len(rest) > 0 && bytes.Compare(rest[0].Key, row.Key) < 0; rest = rest[1:] {
					if !yield(rest[0], nil) {
						return
					}
				}
				if !yield(row, nil) {
					return
				}
			}
			for _, row := range rest {
				if !yield(row, nil) {
					return
				}
			}
		}
	}
}
