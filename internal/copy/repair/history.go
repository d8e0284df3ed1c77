package repair

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"math"

	"graven/internal/engine/base"
	"graven/internal/engine/logscan"
	"graven/internal/engine/vaultdir"
	"graven/internal/format/merkle"
	"graven/internal/format/record"
	"graven/internal/storage/journal"
)

// witness holds what can still be read of a vault's log against the log of a copy, where
// the vault has no checkpoint that says which of two histories is its own.
//
// What differs is rot or another history, and commit lines tell which. A commit says twice
// what its group is: in the hash of the group's lines and in the root of all lines before
// it. If a field of the line rots, one of the two is still what the copy has. If the copy
// has neither, somebody wrote another group: no rot finds two hashes.
//
// Not told apart are two commits without lines that follow the same one and differ in
// their time alone, as when a vault was adopted in two places and nothing was written
// since. That passes for rot: the copy's counts, and the vault's is kept as all that is
// replaced.
type witness struct {
	r       *repairer
	parts   map[uint64]logscan.LogPart // of the copy's log, by their first record
	commits uint64                     // that it has

	file  uint64                   // of the log, that known is of
	known map[merkle.Hash]struct{} // of the copy's lines there: their leaf hashes, and what its commits say of their groups
	run   bool                     // the last line was none of these
	first uint64                   // record of the first line of that run
}

// oneHistory returns an error that matches ErrConflict, and names the first record that
// differs, if a commit of the vault's log or write-ahead log is of another history than a
// copy's log that was verified. It is looked for everywhere, also behind damage.
func (r *repairer) oneHistory(copied *logscan.LogReader) error {
	w := &witness{r: r, parts: map[uint64]logscan.LogPart{}, commits: copied.Scan.Chain.Height, file: base.NoLimit}
	for _, part := range copied.Parts {
		w.parts[part.First] = part
	}
	entries, err := r.dir.ReadDir("log")
	if err != nil {
		return err
	}
	for _, e := range entries {
		first, ok := journal.ParseName(e.Name)
		if !ok {
			continue
		}
		f, err := r.dir.Open(vaultdir.LogName(first))
		if err != nil {
			return err
		}
		err = w.lines(first, io.NewSectionReader(f, 0, math.MaxInt64))
		if err := errors.Join(err, f.Close()); err != nil {
			return err
		}
	}
	w.run = false // the write-ahead log begins before the log ends
	for _, g := range r.held {
		if err := w.lines(g.LogFile, bytes.NewReader(g.Lines)); err != nil {
			return err
		}
	}
	return nil
}

// lines takes lines of a file of the vault's log.
func (w *witness) lines(file uint64, in io.Reader) error {
	if err := w.enter(file); err != nil {
		return err
	}
	return eachLine(in, w.line)
}

// enter makes known what the copy has in a log file. Both histories have the same files
// up to where they part.
func (w *witness) enter(file uint64) error {
	if file == w.file {
		return nil
	}
	w.file, w.known = file, map[merkle.Hash]struct{}{}
	part, ok := w.parts[file]
	if !ok {
		return w.r.ctx.Err()
	}
	in, err := w.r.mixed(file)
	if err != nil {
		return err
	}
	err = eachLine(io.LimitReader(in, part.Size), func(line []byte) error {
		w.known[merkle.LeafHash(line)] = struct{}{}
		if f, err := record.ParseFrame(line); err != nil || f.Kind != record.KindCommit {
			return err
		}
		rec, err := record.Parse(line)
		if err != nil {
			return err
		}
		if c, ok := rec.Body.(*record.Commit); ok {
			w.known[merkle.Hash(c.Lines)] = struct{}{}
			w.known[c.Root] = struct{}{}
		}
		return nil
	})
	return errors.Join(err, in.Close(), w.r.ctx.Err())
}

func (w *witness) line(line []byte) error {
	if w.has(merkle.LeafHash(line)) {
		w.run = false
		return nil
	}
	rec, err := record.Parse(line)
	if err != nil {
		return nil // rot
	}
	if !w.run {
		w.run, w.first = true, rec.Seq
	}
	c, ok := rec.Body.(*record.Commit)
	if !ok || c.Height >= w.commits || w.has(merkle.Hash(c.Lines)) || w.has(c.Root) {
		return nil
	}
	return fmt.Errorf("%w: record %d differs between the vault and the copy, and so does the commit in record %d; they are two different histories under one signing key; nothing was changed; keep both", base.ErrConflict, w.first, rec.Seq)
}

func (w *witness) has(hash merkle.Hash) bool {
	_, ok := w.known[hash]
	return ok
}

// eachLine passes on the lines of a log file, also where it is damaged: what is too long
// for a line comes in pieces, and what has no end does not come.
func eachLine(in io.Reader, do func(line []byte) error) error {
	b := logscan.NewLineReader(in)
	for {
		line, err := b.Next()
		switch {
		case errors.Is(err, io.EOF):
			return nil
		case errors.Is(err, logscan.ErrLongLine):
		case err != nil:
			return err
		default:
			line = line[:len(line)-1]
		}
		if err := do(line); err != nil {
			return err
		}
	}
}
