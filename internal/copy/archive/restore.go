package archive

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"graven/internal/engine/base"
)

// Reader is the newest backup of a vault, for [backup.Restore], which hashes every byte. Close it after use.
type Reader struct {
	// Notes say which newer indexes were ignored.
	Notes []string
	// Bucket is the name of the bucket. Set it to let a restore leave blocks there.
	Bucket string

	ctx      context.Context
	dir      folder
	index    *index
	versions map[string][]Listed // by key
	next     int                 // in index.Files; -1 for the manifest
	file     io.ReadCloser
	listing  []Listed // without what was uploaded too late
	skipped  []byte
}

// Reader opens the backup of a vault of the list. The error is [base.ErrNotFound] if its first backup has not finished.
func (s *Saved) Reader(ctx context.Context, name string) (*Reader, error) {
	r, err := s.Remains(ctx, name)
	switch {
	case err != nil:
		return nil, err
	case r.index == nil && len(r.Notes) > 0:
		return nil, fmt.Errorf("%w: %s", ErrIndex, r.Notes[0])
	case r.index == nil && !s.before.IsZero() && r.hasIndexes():
		return nil, fmt.Errorf("%w: all backups of vault %q were uploaded at or after %s", ErrSuperseded, name, s.before.UTC().Format(time.RFC3339))
	case r.index == nil:
		return nil, fmt.Errorf("%w: the archive has no complete backup of vault %q", base.ErrNotFound, name)
	}
	return r, nil
}

// Remains is [Saved.Reader] for a salvage, which needs no index.
func (s *Saved) Remains(ctx context.Context, name string) (*Reader, error) {
	found, notes, err := s.newest(ctx, name)
	if err != nil {
		return nil, err
	}
	r := &Reader{Notes: notes, ctx: ctx, dir: s.folder(name), index: found.index, next: -1}
	return r, r.list(ctx, s.before)
}

func (r *Reader) list(ctx context.Context, before time.Time) error {
	listing, err := r.dir.list(ctx, "")
	r.versions = map[string][]Listed{}
	for _, l := range listing {
		if r.versions[l.Key] = append(r.versions[l.Key], l); before.IsZero() || l.Written.Before(before) {
			r.listing = append(r.listing, l)
		}
	}
	return err
}

// Next implements [backup.Reader]. It leaves out a file that the bucket lacks, and the restore names it.
func (r *Reader) Next() (string, io.Reader, error) {
	r.Close()
	if r.index == nil {
		return "", nil, ErrIndex
	}
	if r.next < 0 {
		r.next = 0
		return manifestFile, strings.NewReader(r.index.Manifest), nil
	}
	for r.next < len(r.index.Files) {
		f := &r.index.Files[r.next]
		r.next++
		if f.Name == manifestFile || f.Name == joinFile {
			continue
		}
		file, err := r.OpenRange(r.ctx, f.Name, 0, f.Size)
		if errors.Is(err, ErrNoObject) {
			continue
		}
		r.file = file
		return f.Name, file, err
	}
	return "", nil, io.EOF
}

// find returns the versions that hold a file. A copy of a bucket has other version ids, so there the hash decides.
func (r *Reader) find(ctx context.Context, f *file) (objects []Object, err error) {
	if f == nil {
		return nil, ErrNoObject
	}
	for _, p := range f.Parts {
		versions := r.versions[p.Key]
		i := slices.IndexFunc(versions, func(l Listed) bool { return l.Version == p.Version && (p.Version != "" || len(versions) == 1) })
		if i < 0 && len(versions) == 1 {
			i = 0
		}
		for j := len(versions) - 1; j >= 0 && i < 0; j-- {
			if versions[j].Size != p.Size {
				continue
			}
			c, err := r.dir.compare(ctx, versions[j].Object, p.Size, p.SHA256)
			if err != nil {
				return nil, err
			}
			if c.intact {
				i = j
			}
		}
		if i < 0 {
			return nil, ErrNoObject
		}
		if versions[i].Size != p.Size {
			return nil, fmt.Errorf("%w: %s has %d bytes, but the index says %d", base.ErrDamaged, p.Key, versions[i].Size, p.Size)
		}
		objects = append(objects, versions[i].Object)
	}
	return objects, nil
}

// Close ends the download that Next has begun.
func (r *Reader) Close() {
	if r.file != nil {
		_ = r.file.Close() // it was only read
	}
}

// fileOf returns a file of the index, or nil. A sealed block needs no index, because its name is its hash.
func (r *Reader) fileOf(name string) *file {
	versions := r.versions[name]
	if f := r.index.file(name); f != nil || len(versions) != 1 || !strings.HasPrefix(name, sealedFolder) {
		return f
	}
	return &file{Name: name, Parts: []part{{Object: versions[0].Object, Size: versions[0].Size}}}
}

// OpenRange reads a part of a file. It is safe for concurrent use.
func (r *Reader) OpenRange(ctx context.Context, name string, offset, length int64) (io.ReadCloser, error) {
	f := r.fileOf(name)
	objects, err := r.find(ctx, f)
	if err != nil {
		return nil, err
	}
	j := &joined{ctx: ctx, dir: r.dir}
	for i, p := range f.Parts {
		from := max(offset, 0)
		j.left, offset = append(j.left, byteRange{objects[i], from, min(p.Size, offset+length) - from}), offset-p.Size
	}
	return j, nil
}

// Location returns the [Location] of a sealed block, and whether the index says that it is locked now.
func (r *Reader) Location(ctx context.Context, name string) (location string, locked bool, err error) {
	if r.Bucket == "" {
		return "", false, fmt.Errorf("%w: blocks can be left only in a bucket", base.ErrInvalid)
	}
	f := r.fileOf(name)
	objects, err := r.find(ctx, f)
	if len(objects) != 1 {
		return "", false, cmp.Or(err, ErrNoObject)
	}
	p := f.Parts[0]
	return Location{r.Bucket, r.dir.full(objects[0])}.String(), p.Object == objects[0] && (p.Lock.Hold || p.Lock.Until.After(time.Now())), nil
}
