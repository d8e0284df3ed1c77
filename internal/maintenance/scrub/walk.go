package scrub

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path"
	"slices"
	"strconv"
	"strings"

	"graven/internal/engine/base"
	"graven/internal/engine/vaultdir"
	"graven/internal/format/merkle"
	"graven/internal/format/record"
	"graven/internal/maintenance/check"
	"graven/internal/storage/block"
	"graven/internal/storage/flaw"
	"graven/internal/storage/fsx"
	"graven/internal/storage/index"
	"graven/internal/util/iox"
)

// station is a part of a vault that a scrubber goes through.
type station struct {
	name, next string
	// walk goes on behind what was done of it. The error is ctx's.
	walk func(s *Scrubber, ctx context.Context, after string) error
}

// stations are all parts, in order. What no station reads: wal/, which holds what log
// and blocks hold too as soon as it is published; README.txt and rescue.sh, which other
// versions of the program write differently; pages of the state that are no longer
// part of the newest set, which nothing reads. A check looks at the texts.
func stations() []station {
	return []station{
		{"log", "tile", (*Scrubber).log},
		{"tile", "sealed", (*Scrubber).tile},
		{"sealed", "open", (*Scrubber).sealed},
		{"open", "index", (*Scrubber).open},
		{"index", "state", (*Scrubber).indexes},
		{"state", "meta", (*Scrubber).pages},
		{"meta", "", (*Scrubber).Meta},
	}
}

// log holds the lines of the log against the tree: 256 at a time, which are one tile,
// and that tile against them. All that the log says hangs on the tree's root, which is
// signed: chain of commits, their hashes and roots are as they were when the lines are.
func (s *Scrubber) log(ctx context.Context, after string) error {
	from, _ := strconv.ParseUint(after, 10, 64)
	for {
		size := s.v.Published()
		if from >= size {
			return nil
		}
		to := min(from-from%merkle.TileWidth+merkle.TileWidth, size)
		n := s.stretch(from, to)
		from = to
		s.did(strconv.FormatUint(from, 10))
		if err := s.spend(ctx, n); err != nil {
			return err
		}
	}
}

// stretch looks at the records [from, to) of one tile, and returns the bytes read.
func (s *Scrubber) stretch(from, to uint64) (n int) {
	v := s.v
	lines, err := v.Ledger().Journal.Lines(from, to)
	if err != nil {
		s.readError(err)
		return 0
	}
	leaves := make([]merkle.Hash, len(lines))
	for i, line := range lines {
		leaves[i] = merkle.LeafHash(line)
		n += len(line) + 1
	}
	tree := v.View().Hashes()
	if to-from < merkle.TileWidth {
		s.compareLeaves(tree, from, leaves)
		return n
	}
	id := merkle.TileID{Level: 0, Index: from / merkle.TileWidth}
	top, err := tree.ReadHashes([]merkle.NodeID{{Level: merkle.TileHeight, Index: id.Index}})
	if err != nil {
		s.readError(err)
		return n
	}
	if merkle.RootOf(leaves) != top[0] {
		s.compareLeaves(tree, from, leaves)
		return n
	}
	s.compareTile(id, leaves)
	return n + merkle.TileTextSize
}

// compareLeaves names the lines that are not what the tree says.
func (s *Scrubber) compareLeaves(tree merkle.HashReader, from uint64, leaves []merkle.Hash) {
	ids := make([]merkle.NodeID, len(leaves))
	for i := range ids {
		ids[i].Index = from + uint64(i)
	}
	want, err := tree.ReadHashes(ids)
	if err != nil {
		first, _ := s.v.Ledger().Journal.Position(from)
		s.find(base.Findingf(vaultdir.LogName(first.File), first.Offset,
			"records %d to %d: at least one of these records does not match the tree, and the tile that would identify it is damaged too: %v", from, flaw.Record(from+uint64(len(leaves))-1), err))
		return
	}
	for i, leaf := range leaves {
		if leaf != want[i] {
			at, _ := s.v.Ledger().Journal.Position(from + uint64(i))
			s.find(base.Findingf(vaultdir.LogName(at.File), at.Offset,
				"record %d: its line has leaf hash %v, the tree says %v; restore the file from a copy", flaw.Record(from+uint64(i)), leaf, want[i]))
		}
	}
}

// compareTile holds a tile's file against its hashes, which are good, and makes it
// again if it differs.
func (s *Scrubber) compareTile(id merkle.TileID, hashes []merkle.Hash) {
	v := s.v
	text, err := v.Ledger().Dir.ReadFile(id.Path(), merkle.TileTextSize)
	if err == nil && bytes.Equal(text, merkle.TileText(hashes)) {
		return
	}
	f := base.Finding{File: id.Path(), Offset: -1, What: "the file does not match the log"}
	if errors.Is(err, fs.ErrNotExist) {
		f.What = "the file is missing"
	} else if err != nil {
		f = base.Findingf(f.File, -1, "%v", err)
	}
	if err := v.Ledger().Tiles.Rebuild(id, v.Ledger().Leaves); err != nil {
		f.NotRepaired("rebuilt", err)
	} else {
		f.Mended = true
	}
	s.find(f)
}

// tile holds the tiles above those of the log's lines against the tree.
func (s *Scrubber) tile(ctx context.Context, after string) error {
	for level := uint8(1); merkle.FullTiles(level, s.v.Published()) > 0; level++ {
		for n := range merkle.FullTiles(level, s.v.Published()) {
			id := merkle.TileID{Level: level, Index: n}
			name := fmt.Sprintf("%02d/%016d", level, n)
			if name <= after {
				continue
			}
			ids := make([]merkle.NodeID, merkle.TileWidth)
			for i := range ids {
				ids[i] = merkle.NodeID{Level: level * merkle.TileHeight, Index: n*merkle.TileWidth + uint64(i)}
			}
			hashes, err := s.v.View().Hashes().ReadHashes(ids)
			if err != nil {
				s.readError(err)
			} else {
				s.compareTile(id, hashes)
			}
			s.did(name)
			if err := s.spend(ctx, merkle.TileTextSize); err != nil {
				return err
			}
		}
	}
	return nil
}

// sealed hashes the sealed blocks: each has its hash for a name.
func (s *Scrubber) sealed(ctx context.Context, after string) error {
	return s.each(ctx, s.v.Ledger().Blocks.SealedNames(), after, func(name string) (found []base.Finding) {
		got, err := s.hash(ctx, name)
		want, isID := record.ParseID("sha256:" + strings.TrimSuffix(path.Base(name), ".blk"))
		where := block.Resident
		if isID == nil {
			where = s.v.Ledger().Blocks.Where(want)
		}
		switch {
		case where == block.Stubbed:
			if err := s.v.Ledger().View().CheckStub(want); err != nil {
				return []base.Finding{check.StubFinding(want, err)}
			}
			if !s.v.Ledger().Blocks.IsRemoved(want) { // it has come back, or is being removed just now
				if err := errors.Join(s.v.Ledger().RecheckDisposals(), s.v.Publish()); err != nil && ctx.Err() == nil {
					return []base.Finding{{File: name, Offset: -1, What: fmt.Sprintf("the block was disposed of, but its file could not be removed: %v", err), Benign: true}}
				}
			}
			return nil
		case errors.Is(err, fs.ErrNotExist) && where == block.Evicted:
			return s.evicted(ctx, want)
		case errors.Is(err, fs.ErrNotExist):
			return []base.Finding{{File: name, Offset: -1, What: "the file is missing; restore it from a copy"}}
		case err != nil:
			return []base.Finding{base.Findingf(name, -1, "%v", err)}
		case got == want && isID == nil:
			return nil
		}
		err = s.v.Ledger().Blocks.CheckNamed(want, func(d *block.Damage) {
			found = append(found, check.BlockFinding(d))
		})
		if err != nil || len(found) == 0 {
			found = append(found, base.Finding{File: name, Offset: -1, What: fmt.Sprintf("the file has SHA-256 %v, which does not match its name; restore it from a copy", got)})
		}
		return found
	})
}

// hash is the SHA-256 of a file.
func (s *Scrubber) hash(ctx context.Context, name string) (record.ID, error) {
	throttle := iox.WriterFunc(func(p []byte) (int, error) { return len(p), s.spend(ctx, len(p)) })
	id, _, err := s.v.Ledger().Dir.Hash(name, fsx.WholeFile, throttle)
	return id, err
}

// open hashes the artifacts of open blocks, and the second copies that healing made.
func (s *Scrubber) open(ctx context.Context, after string) error {
	blocks := map[string]block.OpenBlock{}
	for _, b := range s.v.Ledger().Blocks.OpenBlocks() {
		blocks[block.OpenFile(b.Class, b.Number)] = b
	}
	names := []string{"blocks/healed"}
	for name := range blocks {
		names = append(names, name)
	}
	slices.Sort(names)
	return s.each(ctx, names, after, func(name string) (found []base.Finding) {
		report := func(d *block.Damage) {
			found = append(found, check.BlockFinding(d))
		}
		if name == "blocks/healed" {
			s.v.Ledger().Blocks.CheckHealed(report)
			return found
		}
		b := blocks[name]
		s.v.Ledger().Blocks.CheckOpenThrough(b.Class, b.Number, b.Count, func(r io.ReaderAt) io.ReaderAt {
			return throttledReader{r, s, ctx}
		}, report)
		still := slices.ContainsFunc(s.v.Ledger().Blocks.OpenBlocks(), func(o block.OpenBlock) bool { return o.Class == b.Class && o.Number == b.Number })
		if !still || s.v.Ledger().Blocks.Unconfirmed() { // a replica that is catching up may hold placeholders
			return nil // it was sealed meanwhile, and verified for that
		}
		return found
	})
}

// throttledReader are reads, waited for.
type throttledReader struct {
	io.ReaderAt
	s   *Scrubber
	ctx context.Context // of one station
}

// ReadAt implements [io.ReaderAt].
func (t throttledReader) ReadAt(p []byte, off int64) (int, error) {
	n, err := t.ReaderAt.ReadAt(p, off)
	if cut := t.s.spend(t.ctx, n); cut != nil {
		return n, cut
	}
	return n, err
}

// index reads the segments of the index.
func (s *Scrubber) index(ctx context.Context, after string) error {
	names, err := s.v.Ledger().Index.Files(base.NoLimit)
	if err != nil {
		s.readError(err)
		return ctx.Err()
	}
	return s.each(ctx, names, after, func(name string) (found []base.Finding) {
		var damage error
		err := s.v.Ledger().Index.CheckFile(name, func(f index.File) index.File { return throttledFile{throttledReader{f, s, ctx}, f} },
			func(err error) error {
				if damage == nil {
					damage = err // one is enough to make it again
				}
				return nil
			})
		if damage != nil {
			return []base.Finding{s.mend(damage)}
		}
		if err != nil {
			return []base.Finding{base.Findingf(name, -1, "%v", err)}
		}
		return nil
	})
}

// throttledFile is a file of the index whose reads are waited for.
type throttledFile struct {
	throttledReader
	f index.File
}

// Size implements [index.File].
func (t throttledFile) Size() (int64, error) { return t.f.Size() }

// mend condemns a derived file that is damaged, and says what becomes of it.
func (s *Scrubber) mend(damage error) base.Finding {
	f := check.ReadFinding("", damage)
	if x, is := errors.AsType[*index.DamageError](damage); is && s.v.Ledger().MendIndex(x) {
		f.Mended = true
		return f
	}
	s.v.Ledger().Condemn(damage)
	f.Benign = true
	f.What += "; the file is derived from the log and is rebuilt when the vault is next opened for writing"
	return f
}

// pages reads the newest set of pages of the state, and those of snapshots.
func (s *Scrubber) pages(ctx context.Context, _ string) error {
	found := s.v.Ledger().Pages.CheckThrough(ctx, func(n int) { _ = s.spend(ctx, n) })
	if ctx.Err() != nil {
		return ctx.Err() // half of it says nothing
	}
	for _, err := range found {
		s.find(s.mend(err))
	}
	return nil
}

// each looks at the files behind what was done, in order.
func (s *Scrubber) each(ctx context.Context, names []string, after string, look func(name string) []base.Finding) error {
	for _, name := range names {
		if name <= after {
			continue
		}
		found := look(name)
		if ctx.Err() != nil {
			return ctx.Err() // what was cut off says nothing
		}
		for _, f := range found {
			s.find(f)
		}
		s.did(name)
	}
	return nil
}

// readError makes a finding of an error that reading lines or hashes gave.
func (s *Scrubber) readError(err error) {
	if errors.As(err, new(*index.DamageError)) {
		s.find(s.mend(err))
	} else {
		s.find(check.ReadFinding("", err))
	}
}
