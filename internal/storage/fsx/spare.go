package fsx

import (
	"errors"
	"io/fs"
	"path"
	"sync"
)

// CopyOnWriter is implemented by disks that may be on a copy-on-write file system.
// There a write needs free space even inside a range that File.Reserve has reserved,
// because a sector that was written before, or that another file shares, is not
// overwritten in place.
type CopyOnWriter interface {
	// CopyOnWrite reports whether a folder is on such a file system, and if so how many
	// bytes are free. The number may lag behind writes and removals.
	CopyOnWrite(folder string) (copies bool, free int64, err error)
}

// copyOnWrite calls [CopyOnWriter.CopyOnWrite]. Other disks overwrite in place.
func copyOnWrite(d Disk, folder string) (copies bool, free int64, err error) {
	if c, ok := d.(CopyOnWriter); ok {
		return c.CopyOnWrite(folder)
	}
	return false, 0, nil
}

// CopyOnWrite implements CopyOnWriter.
func (u under) CopyOnWrite(folder string) (copies bool, free int64, err error) {
	if folder, err = u.name("statfs", folder); err != nil {
		return false, 0, err
	}
	return copyOnWrite(u.disk, folder)
}

// CopyOnWrite implements CopyOnWriter. It is not counted as a call.
func (f *Faults) CopyOnWrite(folder string) (copies bool, free int64, err error) {
	return copyOnWrite(f.disk, folder)
}

const (
	// spareName is where the file that holds the spare space is created. Its content is
	// never read or written.
	spareName = "tmp/spare"
	// sparePiece is the unit, in bytes, in which spare space is taken and given up. Each
	// piece is allocated by a call of its own, because btrfs frees only whole extents.
	sparePiece = 256 << 10
	// spareSlack, in bytes, pays for the sectors that writes share with older data, and
	// for pieces that another writer takes between their release and our write.
	spareSlack = 16 * sparePiece
	// spareExcess is how many bytes beyond the need are kept for later groups.
	spareExcess = 32 << 20
)

// spare is the disk space that a Dir has set aside. See [Dir.HoldSpare].
type spare struct {
	mu      sync.Mutex // guards the fields, and is held while the file changes
	inPlace bool       // the file system overwrites in place, so no spare is needed
	file    File       // nil until space is first held, and after DropSpare
	held    int64      // bytes; a multiple of sparePiece, and the length of file
	largest int64      // bytes of the largest write that may use the spare
}

// HoldSpare makes a copy-on-write file system keep the promise of File.Reserve. It sets
// aside enough space to write n bytes twice (to the write-ahead log, and to their final
// files), or returns ErrNoSpace, after which it may be called again. On other file
// systems it does nothing.
//
// When a write to a file whose rule has [Spared] then finds the disk full, it releases
// spare space and writes the bytes that the system has not accepted yet. No sync is ever
// repeated. If the spare does not suffice, the write fails with ErrNoSpace.
//
// Call HoldSpare before each group of writes, and [Dir.DropSpare] at the end.
func (d Dir) HoldSpare(n int64) error {
	s := &d.book.spare
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.inPlace {
		return nil
	}
	copies, free, err := copyOnWrite(d.disk, ".")
	if err != nil {
		return err
	}
	if s.inPlace = !copies; s.inPlace {
		return nil
	}
	if s.file == nil {
		if s.file, err = d.createSpare(); err != nil {
			return err
		}
	}
	s.largest = n + sparePiece // a frame has a header too
	need := wholePieces(2*n) + spareSlack
	if free < s.largest {
		// The spare does not help when btrfs has run out of space for metadata. It reports no
		// free space then, so such a disk is refused. The report may still count files that
		// were just removed. An allocation makes btrfs reclaim them.
		if err := s.resize(need + wholePieces(s.largest)); err != nil {
			return err
		}
		if err := s.resize(need); err != nil {
			return err
		}
		if _, free, err = copyOnWrite(d.disk, "."); err != nil {
			return err
		}
		if free == 0 {
			return pathError("reserve", spareName, ErrNoSpace)
		}
	}
	return s.resize(min(max(s.held, need), need+spareExcess))
}

// DropSpare gives back the space that HoldSpare has set aside.
func (d Dir) DropSpare() error {
	s := &d.book.spare
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.file == nil {
		return nil
	}
	err := s.file.Close()
	s.file, s.held = nil, 0
	return err
}

// createSpare makes an empty file without a name. A snapshot or a reflink copy would
// share the space of a named file, and releasing that space would then free nothing.
// A crash leaves at most the empty file, in a folder that the next open empties.
func (d Dir) createSpare() (File, error) {
	if !d.book.rules.Allows(Append, spareName) {
		return nil, &RuleError{Verb: Append, Path: spareName}
	}
	if err := d.disk.Mkdir(path.Dir(spareName), false); err != nil && !errors.Is(err, fs.ErrExist) {
		return nil, err
	}
	if err := d.remove(spareName); err != nil {
		return nil, err
	}
	f, err := d.disk.Open(spareName, Create)
	if err != nil {
		return nil, err
	}
	if err := d.remove(spareName); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}

// wholePieces rounds n up to a multiple of sparePiece.
func wholePieces(n int64) int64 { return (n + sparePiece - 1) / sparePiece * sparePiece }

// resize takes or gives up pieces until size bytes are held. After an error it holds
// no more than before, so that a refused group does not use up the last free space.
func (s *spare) resize(size int64) error {
	if size == s.held {
		return nil
	}
	for off := s.held; off < size; off += sparePiece {
		if err := s.file.Reserve(off, sparePiece); err != nil {
			return errors.Join(err, s.file.Truncate(s.held))
		}
	}
	if err := s.file.Truncate(size); err != nil {
		return err
	}
	s.held = size
	return nil
}

// release gives up space for the remaining bytes of a write of total bytes, and reports
// whether it did. A write that is larger than announced is not part of the group: it is
// the ending of a block, which can wait.
func (s *spare) release(remaining, total int) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.held == 0 || int64(total) > s.largest {
		return false
	}
	return s.resize(max(0, s.held-wholePieces(int64(remaining)))) == nil
}

// sparedFile is a file whose writes may use spare space.
type sparedFile struct {
	File
	spare *spare
}

// WriteAt implements io.WriterAt. The loop ends because every round shrinks the spare.
func (f sparedFile) WriteAt(p []byte, off int64) (int, error) {
	done := 0
	for {
		n, err := f.File.WriteAt(p[done:], off+int64(done))
		done += n
		if !errors.Is(err, ErrNoSpace) || !f.spare.release(max(1, len(p)-done), len(p)) {
			return done, err
		}
	}
}
