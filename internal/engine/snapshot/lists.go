package snapshot

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"

	"graven/internal/engine/ledger"
	"graven/internal/engine/vaultdir"
	"graven/internal/format/record"
	"graven/internal/storage/fsx"
	"graven/internal/storage/index"
)

// Files writes the lists of a vault's snapshots. One goroutine at a time may use it.
type Files struct {
	Ledger *ledger.Ledger
	sums   map[string]record.ID // SHA-256 of derived files, which do not change
}

// Segments returns the text of pinned-segments.txt.
func (s *Files) Segments(ctx context.Context, at Border, demand bool) (text []byte, err error) {
	for range 4 {
		text, err = s.listSegments(ctx, at.Runs, at.View.Head().Size, demand)
		if !errors.Is(err, fs.ErrNotExist) {
			break // otherwise a merge took the place of what was listed
		}
	}
	return text, err
}

// SumLines are files with their SHA-256 as sha256sum writes them, by name.
func SumLines(ids map[string]record.ID) []byte {
	names := make([]string, 0, len(ids))
	for name := range ids {
		names = append(names, name)
	}
	slices.Sort(names)
	var b bytes.Buffer
	for _, name := range names {
		fmt.Fprintf(&b, "%s  %s\n", ids[name].Hex(), name)
	}
	return b.Bytes()
}

// ParseSum reads a line that SumLines wrote, without its newline.
func ParseSum(line string) (id record.ID, name string, ok bool) {
	sum, name, ok := strings.Cut(line, "  ")
	id, err := record.ParseID("sha256:" + sum)
	return id, name, ok && err == nil && fsx.CheckName("open", name) == nil
}

// listSegments lists the files of the index that hold the first so many runs, and
// those of the state's pages at a size. On demand files of the index are read as a whole
// before their bytes count, and damaged ones are left out: that takes too long for what
// happens by itself.
func (s *Files) listSegments(ctx context.Context, runs, size uint64, demand bool) ([]byte, error) {
	names, err := s.Ledger.Index.Files(runs)
	if err != nil {
		return nil, err
	}
	if set, ok := s.Ledger.Pages.At(size); ok {
		files, err := s.Ledger.Pages.Files(set)
		if err != nil {
			return nil, err
		}
		names = append(names, files...)
	}
	if s.sums == nil {
		s.sums = s.knownSums()
	}
	ids := map[string]record.ID{}
	for _, name := range names {
		id, ok := s.sums[name]
		if !ok {
			if demand {
				if whole, err := s.wholeOrMended(ctx, name); err != nil {
					return nil, err
				} else if !whole {
					continue // the next open for writing makes it again
				}
			}
			if id, _, err = vaultdir.HashFile(ctx, s.Ledger.Dir, name); errors.Is(err, fs.ErrNotExist) {
				continue // it was damaged, and the next open for writing makes it again
			} else if err != nil {
				return nil, err
			}
		}
		ids[name] = id
	}
	s.sums = ids // what is not pinned any more will not come again
	return SumLines(ids), nil
}

// wholeOrMended reports whether a file has the bytes that it should have, by its own
// checksums; of those of the index only. One that is damaged is made again if it can be,
// and condemned if not.
func (s *Files) wholeOrMended(ctx context.Context, name string) (bool, error) {
	var d *index.DamageError
	err := s.Ledger.Index.CheckFile(name, func(f index.File) index.File { return fileWithin{f, ctx} }, func(err error) error {
		errors.As(err, &d)
		return nil
	})
	if err != nil || d == nil || s.Ledger.MendIndex(d) {
		return err == nil, err
	}
	s.Ledger.Condemn(d)
	return false, nil
}

// fileWithin is a file that can be read until a context ends.
type fileWithin struct {
	index.File
	ctx context.Context
}

// ReadAt implements [index.File].
func (f fileWithin) ReadAt(p []byte, off int64) (int, error) {
	if f.ctx.Err() != nil {
		return 0, context.Cause(f.ctx)
	}
	return f.File.ReadAt(p, off)
}

// knownSums are those of index files that the newest snapshot with lists has: a name
// stands for the same bytes for ever, so that an index is hashed once and not for
// each snapshot. Names of state pages may come again after they were lost.
func (s *Files) knownSums() map[string]record.ID {
	sums := map[string]record.ID{}
	pins := s.Ledger.Pins.Pinned()
	if len(pins) == 0 {
		return sums
	}
	text, err := s.Ledger.Dir.ReadFile(vaultdir.SnapshotFolder(pins[len(pins)-1].Number)+"/"+vaultdir.PinnedSegments, ledger.MaxPinList)
	if err != nil {
		return sums // they are hashed again
	}
	for line := range strings.Lines(string(text)) {
		if id, name, ok := ParseSum(strings.TrimSuffix(line, "\n")); ok && strings.HasPrefix(name, "index/") {
			sums[name] = id
		}
	}
	return sums
}
