package block

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"path"
	"strings"

	"graven/internal/format/backupwire"
	advice "graven/internal/format/notice"
	"graven/internal/format/record"
	"graven/internal/storage/fsx"
)

// Archive fills p with the bytes at an offset of the block that is stored at a location. It is called concurrently,
// and is not trusted.
type Archive func(location string, p []byte, off int64) error

// ErrUnavailable says that bytes of an evicted block could not be fetched. It says nothing about their state.
var ErrUnavailable = errors.New("the archive is unavailable")

// errNotArchived says that the archive lacks the object of an evicted block. Only a check or a repair calls that damage,
// because a read may race with another node's disposal.
var errNotArchived = errors.New("no such object")

// SetArchive says how evicted blocks are read. Call it before any read. Without it they are unavailable.
func (s *removal) SetArchive(a Archive) { s.archive = a }

const (
	// EvictedFolder holds the stubs of evicted blocks, relative to the vault's folder.
	EvictedFolder = "blocks/evicted"
	// evictionMark exists while any block is evicted. Release 0.1.0 would take such blocks for lost, and could store
	// their artifacts a second time. It refuses a vault that has an unknown name in this folder.
	evictionMark = "open/evicted-blocks-need-a-newer-graven"

	streamPiece = 8 << 20  // bytes that one request takes of a block that is read whole
	maxAhead    = 1 << 20  // bytes that a request takes beyond an artifact
	nearby      = 64 << 10 // a read that skips at most so many bytes continues the previous one
)

// EvictedFile returns the name of an evicted block's stub, relative to the vault's folder.
func EvictedFile(id record.ID) string { return "blocks/" + evictedName(id) }

func evictedName(id record.ID) string { return "evicted/" + id.Hex() + ".stub" }

// HasEvicted reports whether any block may have been evicted when the store was opened.
func (s *removal) HasEvicted() bool { return s.marked }

// evictedStubs lists the blocks that have such a stub, in the order of their ids.
func (s *blockDir) evictedStubs() (ids []record.ID, err error) {
	if there, err := s.dir.Exists(path.Base(EvictedFolder)); !there {
		return nil, err
	}
	entries, err := s.dir.ReadDir(path.Base(EvictedFolder))
	for _, e := range entries {
		if id, err := record.ParseID("sha256:" + strings.TrimSuffix(e.Name, ".stub")); err == nil && path.Base(evictedName(id)) == e.Name {
			ids = append(ids, id)
		}
	}
	return ids, err
}

// openSealed opens a sealed block, or its [*remnant].
func (f *files) openSealed(id record.ID) (fsx.File, error) {
	file, err := f.openPlain(sealedName(id))
	if !errors.Is(err, ErrMissing) {
		return file, err
	}
	if file, err = f.openPlain(evictedName(id)); errors.Is(err, ErrMissing) {
		return f.openPlain(sealedName(id)) // it may have been recalled just now
	} else if err != nil {
		return nil, err
	}
	r, err := parseRemnant(file, id)
	if err != nil {
		file.Close()
		return nil, err
	}
	return r, nil
}

// remote is the archive's copy of a block.
type remote struct {
	archive Archive
	of      *remnant
}

// ReadAt implements [io.ReaderAt] for ranges inside the block. The archive's own error is quoted and not wrapped, so
// that no caller can take it for a missing file or for damage.
func (r remote) ReadAt(p []byte, off int64) (int, error) {
	err := errors.New("this process has no access to an archive")
	if len(p) == 0 {
		return 0, nil
	} else if r.of.location == lostLocation {
		return 0, &Damage{File: EvictedFile(r.of.id), What: "block", Wanted: "all of its artifacts", Got: Lost}
	} else if r.archive != nil {
		err = r.archive(r.of.location, p, off)
	}
	if errors.Is(err, backupwire.ErrNoObject) {
		return 0, fmt.Errorf("%w: reading %s: %w; run %w", ErrUnavailable, r.of.location, errNotArchived, advice.Run("graven check"))
	} else if err != nil {
		return 0, fmt.Errorf("%w: reading %s: %s", ErrUnavailable, r.of.location, err.Error())
	}
	return len(p), nil
}

// stream writes size bytes in few, large reads.
func stream(to io.Writer, from io.ReaderAt, size int64) (int64, error) {
	return io.CopyBuffer(struct{ io.Writer }{to}, io.NewSectionReader(from, 0, size), make([]byte, max(1, min(size, streamPiece))))
}

// download writes the archive's copy of a block. What was written is the block only if there is no error.
func (s *removal) download(r *remnant, to io.Writer) error {
	sum := sha256.New()
	if _, err := stream(io.MultiWriter(sum, to), remote{s.archive, r}, r.size); err != nil {
		return err
	}
	if got := record.ID(sum.Sum(nil)); got != r.id {
		return &Damage{File: r.location, What: "file", Wanted: r.id.String(), Got: got.String(), InArchive: true}
	}
	return nil
}

// away is the error of a read of an artifact that only the archive has. [Store.readAway] takes over from there.
type away struct{ *remnant }

func (a away) Error() string { return fmt.Sprintf("block %v is evicted", a.id) }

// readKept fills b with an artifact that the stub keeps intact, or returns [away].
func (r *remnant) readKept(ref Ref, id record.ID, b []byte) error {
	if r.keeps(ref.off, len(b)) && fsx.ReadFull(r, b, ref.off) == nil && record.IDOf(b) == id {
		return nil
	}
	return away{r}
}

// readAway reads an artifact of an evicted block. Any copy on this disk comes first: the same bytes may be a document
// or a fact in another class, and those must never need the network.
func (s *removal) readAway(r *remnant, ref Ref, id record.ID) ([]byte, error) {
	if b, err := s.readHealed(id, ref.Size()); err == nil {
		return b, nil
	}
	refs, _ := s.store.copiesOf(id) // the archive still has it
	for _, other := range refs {
		if other == ref {
			continue
		}
		if b, err := s.store.readAt(other, id); err == nil {
			return b, nil
		} else if a, is := errors.AsType[away](err); is && r.location == lostLocation {
			r, ref = a.remnant, other
		}
	}
	if r.location == lostLocation {
		return nil, lostArtifact(EvictedFile(r.id), Entry{id, ref.off, ref.Size()})
	}
	return s.fetch(r, ref, id)
}

// fetched is bytes from the archive that nobody has verified yet. It never changes.
type fetched struct {
	off, end int64
	bytes    []byte // nil if nothing was read ahead
}

// widen returns the range to request for an artifact, after this one. While reads follow each other through a block,
// each request takes twice as much as the one before. A sync goes forwards, and a history or a read ledger backwards.
func (last *fetched) widen(off, end, blockSize int64) (from, to int64) {
	if last == nil || end-off >= maxAhead {
		return off, end
	}
	switch more := min(2*(last.end-last.off), maxAhead); {
	case last.off < off && off <= last.end+nearby:
		return off, max(end, min(blockSize, end+more))
	case off < last.off && last.off <= end+nearby:
		return max(0, off-more), end
	}
	return off, end
}

// fetch reads an artifact from the archive, and hashes it.
func (s *removal) fetch(r *remnant, ref Ref, id record.ID) ([]byte, error) {
	b, end, last := make([]byte, ref.size), ref.off+ref.Size(), r.ahead.Load()
	if last != nil && last.bytes != nil && last.off <= ref.off && end <= last.end {
		if copy(b, last.bytes[ref.off-last.off:]); record.IDOf(b) == id {
			return b, nil
		}
	}
	next, into := &fetched{}, b
	if next.off, next.end = last.widen(ref.off, end, r.size); next.end-next.off > ref.Size() {
		next.bytes = make([]byte, next.end-next.off)
		into = next.bytes
	}
	if _, err := (remote{s.archive, r}).ReadAt(into, next.off); err != nil {
		return nil, err
	}
	copy(b, into[ref.off-next.off:])
	if got := record.IDOf(b); got != id {
		return nil, &Damage{File: r.location, Offset: ref.off, What: "artifact", ID: id, Wanted: id.String(), Got: got.String(), InArchive: true}
	}
	r.ahead.Store(next)
	return b, nil
}

// Recheck is [Store.Read] for a writer that has an artifact's bytes again, and is about to rely on the stored ones. It
// never uses the archive: if only that has the artifact, the writer's bytes become a second copy.
func (s *Store) Recheck(ref Ref, id record.ID, bytes func() ([]byte, error)) error {
	ref = s.Present(ref, id)
	_, err := s.readAt(ref, id)
	if errors.As(err, new(away)) || s.IsHole(id) && errors.Is(err, ErrDamaged) {
		b, err := bytes()
		if err != nil {
			return err
		}
		if _, err := s.readHealed(id, ref.Size()); err == nil && s.dir.Sync(healedName(id)) == nil {
			return nil
		}
		return s.WriteHealed(id, b)
	}
	if err == nil {
		return nil
	}
	_, other := s.Read(ref, id)
	if IsDisposed(err) && other != nil && !errors.Is(other, ErrDamaged) { // only a damaged copy needs the writer's bytes
		return err
	}
	return other
}

// withRemnant calls fn with the stub of an evicted block, whose kept bytes it has verified. It does nothing if the block
// is not evicted any more.
func (s *removal) withRemnant(id record.ID, fn func(*remnant) error) error {
	f, err := s.files.openFile(sealedName(id))
	if err != nil {
		return err
	}
	defer f.Close()
	r, is := f.(*remnant)
	if !is {
		return nil
	}
	if err := r.verify(); err != nil {
		return err
	}
	return fn(r)
}

// CheckEvictedStub verifies the stub of an evicted block against its checksums, without the archive.
func (s *removal) CheckEvictedStub(id record.ID) error {
	return s.withRemnant(id, func(r *remnant) error {
		if r.location == lostLocation {
			return s.checkLost(r)
		}
		return nil
	})
}

// CheckEvicted reads all of an evicted block from the archive, and verifies it and its stub. The bytes also go to
// progress. The error is a [*Damage], [ErrUnavailable], or that of progress or the disk.
func (s *removal) CheckEvicted(id record.ID, progress io.Writer) error {
	return s.withRemnant(id, func(r *remnant) error {
		if r.location == lostLocation {
			return s.checkLost(r)
		}
		g := &gather{spans: r.spans}
		if err := s.download(r, io.MultiWriter(g, progress)); errors.Is(err, errNotArchived) && !s.files.stubs.has(id) {
			return &Damage{File: r.location, What: "file", Wanted: "the block", Got: errNotArchived.Error(), InArchive: true}
		} else if err != nil {
			return err
		}
		if got := record.IDOf(g.kept); got != r.sum {
			return &Damage{File: EvictedFile(id), Offset: r.start, What: "stub", Wanted: got.String() + ", as in the block", Got: r.sum.String()}
		}
		return nil
	})
}

// LacksObject reports whether the archive answers that it does not have an evicted block.
func (s *removal) LacksObject(id record.ID) bool {
	return errors.Is(s.withRemnant(id, func(r *remnant) error {
		_, err := remote{s.archive, r}.ReadAt(make([]byte, 1), 0)
		return err
	}), errNotArchived)
}

// SampleEvicted verifies the stub of an evicted block, and one artifact in the archive. pick chooses it. It returns
// the number of bytes that it has read.
func (s *removal) SampleEvicted(id record.ID, pick uint64) (read int64, err error) {
	err = s.withRemnant(id, func(r *remnant) error {
		if read = r.spans.total(); r.location == lostLocation {
			return s.checkLost(r)
		}
		rec, err := s.describe(id)
		if err != nil {
			return err
		}
		entries, _, err := s.readTOC(evictedName(id), r, rec)
		if err != nil || len(entries) == 0 {
			return err
		}
		e := entries[pick%uint64(len(entries))]
		read += e.Size
		_, err = s.fetch(r, Ref{size: uint32(e.Size), off: e.Offset}, e.ID)
		return err
	})
	return read, err
}
