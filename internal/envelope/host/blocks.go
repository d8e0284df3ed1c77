package host

import (
	"bufio"
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"strings"

	"graven/internal/format/record"
	"graven/internal/storage/block"
	"graven/internal/storage/fsx"
	"graven/internal/storage/keeper"
)

const (
	maxRecent = 64       // sealed blocks that the guard remembers
	maxLead   = 256      // bytes; more than the header of a block or the first line of a frame
	readBytes = 64 << 10 // bytes of one read
)

// readHeader returns a block's header and its length, which is 0 if the file has none.
func readHeader(f fsx.File) (block.Header, int64, error) {
	lead := make([]byte, maxLead)
	n, err := f.ReadAt(lead, 0)
	if err != nil && !errors.Is(err, io.EOF) {
		return block.Header{}, 0, err
	}
	h, length, _ := block.ParseHeader(lead[:n])
	return h, int64(length), nil
}

// framesEnd returns the end of a block's intact frames within its first limit bytes, or 0 if it
// has none. from is 0 or an earlier result.
func framesEnd(f fsx.File, from, limit int64) (end int64, err error) {
	next := from
	if from == 0 {
		if _, next, err = readHeader(f); err != nil || next == 0 {
			return 0, err
		}
	}
	rest := max(0, limit-next)
	r := bufio.NewReaderSize(io.NewSectionReader(f, next, rest), int(min(rest+maxLead, readBytes)))
	for end = from; ; end = next {
		n, err := skipFrame(r)
		if n == 0 {
			if errors.Is(err, io.EOF) {
				err = nil
			}
			return end, err
		}
		next += n
	}
}

// skipFrame reads one frame and returns its length, or 0 if it is not intact.
func skipFrame(r *bufio.Reader) (int64, error) {
	lead, err := r.Peek(maxLead)
	id, size, n, malformed := block.ParseFrameHeader(lead)
	if malformed != nil || err != nil && !errors.Is(err, io.EOF) {
		return 0, err
	}
	_, _ = r.Discard(n) // these bytes are buffered
	hash := sha256.New()
	for left := size; left > 0; {
		part, err := r.Peek(int(min(left, int64(r.Size()))))
		if err != nil {
			return 0, err
		}
		hash.Write(part)
		_, _ = r.Discard(len(part))
		left -= int64(len(part))
	}
	if last, err := r.ReadByte(); err != nil || last != '\n' || !bytes.Equal(hash.Sum(nil), id[:]) {
		return 0, err
	}
	return int64(n) + size + 1, nil
}

// sealedName returns the name that a file would have as a sealed block of a vault. It is empty if
// the file does not end with a trailer.
func sealedName(vault string, f fsx.File) (string, error) {
	size, err := f.Size()
	if err != nil || size < block.TrailerSize {
		return "", err
	}
	trailer := make([]byte, block.TrailerSize)
	if err := readFull(f, trailer, size-block.TrailerSize); err != nil || !isTrailer(trailer) {
		return "", err
	}
	hash := sha256.New()
	if _, err := io.CopyBuffer(hash, io.NewSectionReader(f, 0, size), make([]byte, min(size, readBytes))); err != nil {
		return "", err
	}
	hex := record.ID(hash.Sum(nil)).Hex()
	return vault + "/blocks/sealed/" + hex[:2] + "/" + hex + ".blk", nil
}

func isTrailer(p []byte) bool {
	_, _, err := block.ParseTrailer(p)
	return err == nil
}

// maySeal lets a file become a sealed block only under its hash. It syncs the file, so that the
// name is still right after a power cut.
func (g *guard) maySeal(from, to keeper.Name) error {
	f, err := g.disk.Open(from.Full, fsx.Read)
	if err != nil {
		return err
	}
	defer f.Close()
	name, err := sealedName(from.Vault, f)
	if err != nil {
		return err
	}
	if name != to.Full {
		return denied("link", to.Full, "the file is not the block with this hash")
	}
	return f.Sync()
}

// isPublished reports whether an open block may be a second name of a sealed one.
func (g *guard) isPublished(n keeper.Name, f fsx.File) (bool, error) {
	name, err := sealedName(n.Vault, f)
	if err != nil || name == "" {
		return false, err
	}
	return fsx.NewDir(g.disk, nil).Exists(name)
}

// mayDrop lets an open block be removed only if its intact frames are durable elsewhere: the first
// ones in a sealed block with the same header, and any others at the start of the next block.
func (g *guard) mayDrop(n keeper.Name) error {
	f, err := g.disk.Open(n.Full, fsx.Read)
	if err != nil {
		return err
	}
	defer f.Close()
	size, err := f.Size()
	if err != nil {
		return err
	}
	end, err := framesEnd(f, 0, size)
	if err != nil || end == 0 {
		return err
	}
	header, _, err := readHeader(f)
	if err != nil {
		return err
	}
	found, err := g.anySealed(n.Vault, func(name string) (bool, error) {
		held, err := g.heldBy(name, header, f, 0, end)
		if err != nil || held == 0 {
			return false, err
		}
		if held < end {
			if moved, err := g.isMoved(n.Vault, header, f, held, end); !moved {
				return false, err
			}
		}
		return true, g.makeDurable(name)
	})
	if err == nil && !found {
		err = denied("remove", n.Full, "it has artifacts that no sealed block holds")
	}
	return err
}

// isMoved reports whether the frames of f that end at end, from the last boundary at or before
// held, are the first of the next block. If so, it makes that block durable.
func (g *guard) isMoved(vault string, header block.Header, f fsx.File, held, end int64) (bool, error) {
	from, err := framesEnd(f, 0, held)
	if err != nil || from == 0 {
		return false, err
	}
	header.Number++
	holds := func(name string) (bool, error) {
		if held, err := g.heldBy(name, header, f, from, end); err != nil || held < end {
			return false, err
		}
		return true, g.makeDurable(name)
	}
	if ok, err := holds(fmt.Sprintf("%s/blocks/open/%s-%08d.blk", vault, header.Class, header.Number)); ok || err != nil {
		return ok, err
	}
	return g.anySealed(vault, holds)
}

// heldBy compares the bytes of f between from and end with the block in the file name, and returns
// the offset in f of the first difference. A from of 0 compares the files from their start. Any
// other is compared with the block's first frame. The result is 0 unless the block has the header.
func (g *guard) heldBy(name string, header block.Header, f fsx.File, from, end int64) (int64, error) {
	other, err := g.disk.Open(name, fsx.Read)
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, fsx.ErrNotRegular) {
		return 0, nil
	} else if err != nil {
		return 0, err
	}
	defer other.Close()
	has, at, err := readHeader(other)
	if err != nil || has != header {
		return 0, err
	}
	if from == 0 {
		from = at
	}
	a, b := make([]byte, min(end-from, readBytes)), make([]byte, min(end-from, readBytes))
	for from < end {
		want := a[:min(end-from, int64(len(a)))]
		if err := readFull(f, want, from); err != nil {
			return 0, err
		}
		n, err := other.ReadAt(b, at)
		if err != nil && !errors.Is(err, io.EOF) {
			return 0, err
		}
		same := commonPrefix(want, b[:n])
		from, at = from+int64(same), at+int64(same)
		if same < len(want) {
			break
		}
	}
	return from, nil
}

// makeDurable syncs a file and the folders above it. The guest may have left that out.
func (g *guard) makeDurable(name string) error { return fsx.NewDir(g.disk, nil).Sync(name) }

// anySealed reports whether test is true of a sealed block of a vault. It begins with the recent
// ones, so it lists the folders only after a crash or for a guest that misbehaves.
func (g *guard) anySealed(vault string, test func(name string) (bool, error)) (bool, error) {
	top := vault + "/blocks/sealed"
	for _, name := range g.recent {
		if !strings.HasPrefix(name, top+"/") {
			continue
		}
		if ok, err := test(name); ok || err != nil {
			return ok, err
		}
	}
	folders, err := g.disk.ReadDir(top)
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	for _, folder := range folders {
		if !folder.Dir {
			continue
		}
		entries, err := g.disk.ReadDir(top + "/" + folder.Name)
		if err != nil {
			return false, err
		}
		for _, e := range entries {
			if strings.HasPrefix(e.Name, ".") { // a temporary file can be removed again
				continue
			}
			if ok, err := test(top + "/" + folder.Name + "/" + e.Name); ok || err != nil {
				return ok, err
			}
		}
	}
	return false, err
}
