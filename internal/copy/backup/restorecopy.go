package backup

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"strings"

	"graven/internal/engine/base"
	"graven/internal/engine/vaultdir"
	"graven/internal/format/record"
	"graven/internal/storage/fsx"
	"graven/internal/util/iox"
	"graven/internal/util/pipeline"
)

const (
	hashBuffer = 32 << 10 // the memory that hashing one file takes
	hashMemory = 4 << 20
)

// copyThen copies the backup into a folder that has no published name, and then calls next.
//
// The source is read by one goroutine and in order, as a stream requires and a hard disk prefers. Workers hash the
// copies of log files and blocks meanwhile, the last of them while next runs. So next must tolerate damaged files, and
// its results count only if copyThen succeeds. A wrong hash cancels next, and takes precedence over its error.
func (r *restorer) copyThen(dir fsx.Dir, next func(context.Context) error) error {
	whileIntact, cancel := context.WithCancel(r.ctx)
	defer cancel()
	return pipeline.Run(r.ctx, hashMemory, func(q *pipeline.Queue) error {
		err := r.copy(func(f backedUp, in io.Reader) error {
			name := f.Path()
			if !strings.HasPrefix(name, "log/") && !strings.HasPrefix(name, "blocks/") {
				return dir.Publish(name, func(w io.Writer) error { return r.take(f, in, w) })
			}
			if err := dir.Publish(name, func(w io.Writer) error { return r.takeUnhashed(f, in, w) }); err != nil {
				return err
			}
			var failure error
			return q.Add(hashBuffer, func(ctx context.Context) {
				sum, size, err := vaultdir.HashFile(ctx, dir, name)
				if failure = cmp.Or(err, f.matches(size, sum)); failure != nil {
					cancel()
				}
			}, func() error { return failure })
		})
		if err != nil {
			return err
		}
		return next(whileIntact)
	})
}

// madeAgain are the files that a restore makes by itself: of those a backup that was
// interrupted may hold newer ones than its manifest says.
func madeAgain(name string) bool {
	switch name {
	case "README.txt", "rescue.sh", "checkpoint", vaultdir.PolicyFile, vaultdir.CleanFile, vaultdir.RestoredFile:
		return true
	}
	return false
}

// copy passes every file that the manifest lists, and no other, to store, which must compare it with its hash.
func (r *restorer) copy(store func(backedUp, io.Reader) error) error {
	seen := make([]bool, len(r.m.Files))
	for {
		if err := r.ctx.Err(); err != nil {
			return err
		}
		name, in, err := r.src.Next()
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			return err
		}
		i, listed := r.m.find(name)
		if !listed || seen[i] {
			return fmt.Errorf("%w: the backup holds %q twice, or %s does not list it", base.ErrDamaged, name, ManifestFile)
		}
		f := r.m.Files[i]
		seen[i] = true
		if madeAgain(name) {
			if err := r.compare(f, in); err != nil {
				return err
			}
			continue
		}
		if err := fits(f, in); err != nil {
			return err
		}
		if err := store(f, in); err != nil {
			return err
		}
	}
	for i, f := range r.m.Files {
		if !seen[i] && !madeAgain(f.Path()) {
			return missingFile(f.Path())
		}
	}
	_, r.report.Keys = r.m.File(vaultdir.LogKey)
	r.report.Files = len(r.m.Files)
	return nil
}

func missingFile(name string) error {
	return fmt.Errorf("%w: %s is missing from the backup, although %s lists it", base.ErrDamaged, name, ManifestFile)
}

// fits refuses a file of another length than the one that is listed.
func fits(f backedUp, in io.Reader) error {
	if s, ok := in.(interface{ Size() int64 }); ok && s.Size() != f.Size {
		return fmt.Errorf("%w: %s of the backup has %d bytes, %s says %d", base.ErrDamaged, f.Path(), s.Size(), ManifestFile, f.Size)
	}
	return nil
}

// take copies a file and compares it with its hash.
func (r *restorer) take(f backedUp, in io.Reader, w io.Writer) error {
	sum := sha256.New()
	if err := r.takeUnhashed(f, in, io.MultiWriter(w, sum)); err != nil {
		return err
	}
	return f.matches(f.Size, record.ID(sum.Sum(nil)))
}

// takeUnhashed copies a file and verifies its length. It writes no more bytes than are listed.
func (r *restorer) takeUnhashed(f backedUp, in io.Reader, w io.Writer) error {
	in = iox.ContextReader(r.ctx, in)
	n, err := io.Copy(io.MultiWriter(w, r.copied), io.LimitReader(in, f.Size))
	if err == nil && n == f.Size {
		var more int64
		more, err = io.CopyN(io.Discard, in, 1)
		if n += more; errors.Is(err, io.EOF) {
			err = nil
		}
	}
	if err != nil {
		return fmt.Errorf("%s: %w", f.Path(), err)
	}
	if n == f.Size {
		r.report.Bytes += n
	}
	return f.matches(n, f.Hash)
}

// matches compares what was read of a file with what the manifest says.
func (f *backedUp) matches(n int64, got record.ID) error {
	if n != f.Size {
		return fmt.Errorf("%w: %s of the backup has %d bytes or more, %s says %d", base.ErrDamaged, f.Path(), n, ManifestFile, f.Size)
	}
	if got != f.Hash {
		return fmt.Errorf("%w: %s of the backup, %d bytes, has SHA-256 %s, %s says %s", base.ErrDamaged, f.Path(), n, got.Hex(), ManifestFile, f.Hash.Hex())
	}
	return nil
}

// compare looks at a file that a restore does not need.
func (r *restorer) compare(f backedUp, in io.Reader) error {
	err := fits(f, in)
	if err == nil {
		err = r.take(f, in, io.Discard)
	}
	if errors.Is(err, base.ErrDamaged) {
		r.report.Notes = append(r.report.Notes, fmt.Sprintf("%v; it was rebuilt", err))
		return nil
	}
	return err
}
