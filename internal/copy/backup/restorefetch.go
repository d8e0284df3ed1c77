package backup

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"iter"
	"path"
	"slices"
	"strings"
	"sync"

	"graven/internal/engine/base"
	"graven/internal/engine/vaultdir"
	"graven/internal/format/backupwire"
	"graven/internal/format/record"
	"graven/internal/storage/block"
	"graven/internal/storage/fsx"
	"graven/internal/util/iox"
	"graven/internal/util/syncx"
)

// Ranges is a [Reader] whose files can be read in any order, and concurrently. Only an error that matches
// [fs.ErrNotExist] or [base.ErrDamaged] means that bytes are lost.
type Ranges interface {
	// OpenRange reads a part of a file that the manifest lists.
	OpenRange(ctx context.Context, name string, offset, length int64) (io.ReadCloser, error)
	// Fragments returns all that is stored of any file, the most promising first.
	Fragments() ([]backupwire.Fragment, error)
}

// Archive is a backup in a bucket. A restore from it can be resumed.
type Archive interface {
	Ranges
	// Location returns where a sealed block is, as the stub of an eviction says it, and whether a lock protects it.
	Location(ctx context.Context, name string) (location string, locked bool, err error)
	// Manifests yields those of the backups with sizes from above+1 to atMost, the newest first.
	Manifests(ctx context.Context, above, atMost uint64) iter.Seq2[string, error]
}

func isGone(err error) bool { return errors.Is(err, fs.ErrNotExist) || errors.Is(err, base.ErrDamaged) }

// downloads is how many files are fetched at a time. Each has one small buffer.
const downloads = 8

// stage is the folder that a restore fills by ranges. It outlives an interruption. No file in it is trusted before it
// has been hashed again, so a crash may leave anything.
type stage struct {
	r       *restorer
	from    Ranges
	disk    fsx.Disk
	dir     fsx.Dir
	earlier *fsx.Dir // the finished restore that this one may replace; nil if there is none

	mu       sync.Mutex      // also guards the restorer's report and progress
	ready    map[string]bool // the files that are verified and durable
	unlocked int             // blocks that were left in the archive without a lock
}

func (r *restorer) openStage() (err error) {
	if r.stage != nil {
		return nil
	}
	s := &stage{r: r, from: r.src.(Ranges), ready: map[string]bool{}}
	if s.disk, err = r.s.ResumableStage(r.name); err != nil {
		return err
	}
	s.dir = fsx.NewDir(s.disk, append(fsx.RestoreRules(), fsx.Rule{Pattern: "**", Verbs: fsx.Append | fsx.Replace | fsx.Discard | fsx.Source}))
	if r.stage = s; r.o.Update && r.canUpdate() {
		s.earlier = new(r.s.VaultDir(r.name))
	}
	return nil
}

// closeStage keeps the downloads of a failed restore, for another attempt or for a salvage.
func (r *restorer) closeStage(failure error) error {
	_, resumable := r.src.(Archive)
	switch {
	case r.stage == nil:
		return nil
	case !resumable || failure == nil || errors.Is(failure, base.ErrOtherKey) || errors.Is(failure, base.ErrVaultExists):
		return r.s.DiscardStage(r.name)
	case errors.Is(failure, base.ErrDamaged): // a stub may have a wrong table of contents
		return r.stage.dir.DiscardAll(block.EvictedFolder)
	}
	return nil
}

func (s *stage) locked(fn func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	fn()
}

func (s *stage) note(format string, args ...any) {
	s.locked(func() { s.r.report.Notes = append(s.r.report.Notes, fmt.Sprintf(format, args...)) })
}

func (s *stage) done(name string) { s.locked(func() { s.ready[name] = true }) }

// Write counts bytes as copied.
func (s *stage) Write(p []byte) (int, error) {
	s.locked(func() { s.r.copied.Add(int64(len(p))) })
	return len(p), nil
}

// fill fetches what the manifest lists.
func (s *stage) fill() error {
	r := s.r
	err := s.fetchUnsealed(func(f backedUp, err error) error {
		if !madeAgain(f.Name) {
			return err
		}
		s.note("%v; it was rebuilt", err)
		return nil
	})
	if err == nil {
		err = s.reuseOpenBlocks()
	}
	if err == nil && r.o.LeaveBlocks {
		err = s.leaveAll()
	}
	if err != nil {
		return err
	}
	sealed := slices.DeleteFunc(slices.Clone(r.m.Files), func(f backedUp) bool {
		return f.Name != "" || s.ready[f.Path()] || s.ready[block.EvictedFile(f.Hash)]
	})
	if err := syncx.Each(r.ctx, downloads, sealed, s.fetch); err != nil {
		return err
	}
	r.report.Bytes = r.meter.Total
	r.report.Files = len(r.m.Files)
	return s.finish()
}

// fetchUnsealed fetches all but the sealed blocks. damaged decides whether a file that is lost ends the restore.
func (s *stage) fetchUnsealed(damaged func(backedUp, error) error) error {
	err := s.prune(".", func(name string) bool {
		_, listed := s.r.m.File(name)
		return listed || strings.HasPrefix(name, "blocks/")
	})
	if err != nil {
		return err
	}
	files := slices.DeleteFunc(slices.Clone(s.r.m.Files), func(f backedUp) bool { return f.Name == "" })
	return syncx.Each(s.r.ctx, downloads, files, func(ctx context.Context, f backedUp) error {
		err := s.fetch(ctx, f)
		if errors.Is(err, base.ErrDamaged) {
			return damaged(f, err)
		}
		return err
	})
}

// reuseOpenBlocks lets the download of a block that was sealed since an earlier attempt begin with its open file.
func (s *stage) reuseOpenBlocks() error {
	entries, _ := s.dir.ReadDir("blocks/open") // if that fails, nothing is reused
	if !slices.ContainsFunc(entries, func(e fsx.Entry) bool { return block.IsOpenName(e.Name) && !s.ready["blocks/open/"+e.Name] }) {
		return nil
	}
	records, err := s.blockRecords(s.r.m.head.Size)
	for _, rec := range records {
		if rec.Number == nil {
			continue
		}
		open := OpenBlockName(rec.Class, *rec.Number)
		if there, _ := s.dir.Exists(open); there && !s.ready[open] {
			err = errors.Join(err, s.move(open, SealedBlock(rec.ID)))
		}
	}
	return err
}

// move gives a file another name, durably.
func (s *stage) move(from, to string) error {
	if err := s.dir.MakeFolder(path.Dir(to)); err != nil {
		return err
	}
	if err := s.disk.Rename(from, to); err != nil {
		return err
	}
	return s.dir.Sync(to)
}

// fetch downloads what the stage lacks of a file. If the file is lost, the error is [base.ErrDamaged].
func (s *stage) fetch(ctx context.Context, f backedUp) error {
	out, err := s.dir.Append(f.Path(), true)
	if err != nil {
		return err
	}
	had, err := out.Size()
	if err == nil && had < f.Size && s.earlier != nil {
		had, err = s.takeEarlier(ctx, out, f, had)
	}
	if err == nil && had > f.Size {
		had, err = f.Size, out.Truncate(f.Size)
	}
	if err == nil {
		err = s.extend(ctx, out, f, had)
	}
	if had > 0 && errors.Is(err, base.ErrDamaged) { // the bytes that were kept may be the wrong ones
		err = s.extend(ctx, out, f, 0)
	}
	if err == nil {
		err = out.Sync()
	}
	switch err = errors.Join(err, out.Close()); {
	case errors.Is(err, base.ErrDamaged):
		return errors.Join(err, s.dir.Discard(f.Path()))
	case err == nil:
		s.done(f.Path())
	}
	return err
}

// takeEarlier appends what the earlier restore has of a file, and returns the new length.
func (s *stage) takeEarlier(ctx context.Context, out fsx.File, f backedUp, had int64) (int64, error) {
	in, err := s.earlier.Open(f.Path())
	if err != nil {
		return had, nil // it is downloaded
	}
	defer in.Close()
	n, err := io.Copy(io.NewOffsetWriter(out, had), iox.ContextReader(ctx, io.NewSectionReader(in, had, f.Size-had)))
	return had + n, err
}

// extend hashes the first bytes of a file, and downloads the others.
func (s *stage) extend(ctx context.Context, out fsx.File, f backedUp, had int64) error {
	sum := sha256.New()
	n, err := io.Copy(io.MultiWriter(sum, s), iox.ContextReader(ctx, io.NewSectionReader(out, 0, had)))
	if err == nil && had < f.Size {
		var in io.ReadCloser
		if in, err = s.from.OpenRange(ctx, f.Path(), had, f.Size-had); err == nil {
			defer in.Close()
			n, err = io.Copy(io.MultiWriter(io.NewOffsetWriter(out, had), sum, s), iox.ContextReader(ctx, io.LimitReader(in, f.Size-had)))
			n += had
		}
	}
	if err != nil {
		return sourceError(f.Path(), err)
	}
	return f.matches(n, record.ID(sum.Sum(nil)))
}

func sourceError(name string, err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return missingFile(name)
	}
	return fmt.Errorf("%s: %w", name, err)
}

// finish removes all that the vault does not need, or gets anew.
func (s *stage) finish() error {
	s.r.report.Keys = s.ready[vaultdir.LogKey]
	slices.Sort(s.r.report.Notes) // they came in any order
	s.r.report.Notes = slices.Compact(s.r.report.Notes)
	if s.unlocked > 0 {
		s.note("the archive has set no lock or legal hold on %d of the blocks that stay in the bucket, although it has their only copies", s.unlocked)
	}
	return s.prune(".", func(name string) bool { return s.ready[name] && !madeAgain(name) })
}

// prune removes the other files below a folder, and the folders that are empty then, durably.
func (s *stage) prune(folder string, keep func(name string) bool) error {
	entries, err := s.disk.ReadDir(folder)
	if err != nil {
		return err
	}
	for _, e := range entries {
		name := path.Join(folder, e.Name)
		switch {
		case e.Dir:
			err = s.prune(name, keep)
			if left, listErr := s.disk.ReadDir(name); listErr == nil && len(left) == 0 {
				err = errors.Join(err, s.dir.Discard(name))
			}
		case name != vaultdir.RestoringFile && (!e.Regular || !keep(name)):
			err = s.disk.Remove(name)
		}
		if err != nil {
			return err
		}
	}
	return s.disk.SyncDir(folder)
}
