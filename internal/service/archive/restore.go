package archive

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"graven"
)

// Reader is the newest backup of a vault, for [graven.Store.Restore], which hashes every byte. Close it after use.
type Reader struct {
	// Notes say which newer indexes were ignored.
	Notes []string

	ctx      context.Context
	dir      folder
	index    *index
	versions map[string][]Listed // by key
	next     int                 // in index.Files; -1 for the manifest
	file     joined
}

// Reader opens the backup of a vault of the list. The error is [graven.ErrNotFound] if its first backup has not finished.
func (s *Saved) Reader(ctx context.Context, name string) (*Reader, error) {
	found, notes, err := s.newest(ctx, name)
	switch {
	case err != nil:
		return nil, err
	case found.index == nil && len(notes) > 0:
		return nil, fmt.Errorf("%w: %s", ErrIndex, notes[0])
	case found.index == nil:
		return nil, fmt.Errorf("%w: the archive has no complete backup of vault %q", graven.ErrNotFound, name)
	}
	r := &Reader{Notes: notes, ctx: ctx, dir: s.folder(name), index: found.index, versions: map[string][]Listed{}, next: -1}
	listing, err := r.dir.list(ctx, "")
	for _, l := range listing {
		r.versions[l.Key] = append(r.versions[l.Key], l)
	}
	return r, err
}

// Next implements [graven.BackupReader]. It leaves out a file that the bucket lacks, and the restore names it.
func (r *Reader) Next() (string, io.Reader, error) {
	r.Close()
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
		objects, err := r.find(f)
		if errors.Is(err, ErrNoObject) {
			continue
		}
		r.file = joined{ctx: r.ctx, dir: r.dir, left: objects}
		return f.Name, &r.file, err
	}
	return "", nil, io.EOF
}

// find returns the versions that hold a file. A copy of a bucket has other version ids, so there the hash decides.
func (r *Reader) find(f *file) (objects []Object, err error) {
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
			c, err := r.dir.compare(r.ctx, versions[j].Object, p.Size, p.SHA256)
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
		objects = append(objects, versions[i].Object)
	}
	return objects, nil
}

// Close ends the download that is under way.
func (r *Reader) Close() { r.file.close() }

// joined reads objects one after another.
type joined struct {
	ctx  context.Context
	dir  folder
	left []Object
	body io.ReadCloser
}

func (j *joined) Read(p []byte) (n int, err error) {
	if j.body == nil && len(j.left) == 0 {
		return 0, io.EOF
	}
	if j.body == nil {
		j.body, _, err = j.dir.objects.Get(j.ctx, j.dir.full(j.left[0]), 0, -1)
		if errors.Is(err, ErrNoObject) {
			return 0, fmt.Errorf("%w: %s was deleted during the restore", graven.ErrDamaged, j.left[0].Key)
		}
		if err != nil {
			return 0, err
		}
		j.left = j.left[1:]
	}
	if n, err = j.body.Read(p); errors.Is(err, io.EOF) {
		j.close()
		return n, nil
	}
	return n, err
}

func (j *joined) close() {
	if j.body != nil {
		_ = j.body.Close() // it was only read
		j.body = nil
	}
}
