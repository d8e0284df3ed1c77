package archive

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"iter"
	"path"
	"slices"
	"strings"
)

// Download is an archive that another tool has copied to a folder. It implements [Objects], with one version of each key.
type Download struct{ fs.FS }

// IsArchive reports whether the folder is the download of an archive, and not an ordinary backup.
func (d Download) IsArchive() bool {
	entries, _ := fs.ReadDir(d, path.Clean(indexFolder))
	return slices.ContainsFunc(entries, func(e fs.DirEntry) bool { return indexKey.MatchString(indexFolder + e.Name()) })
}

// Get implements [Objects].
func (d Download) Get(_ context.Context, o Object, offset, length int64) (io.ReadCloser, Object, error) {
	f, err := d.Open(o.Key)
	if errors.Is(err, fs.ErrNotExist) {
		err = fmt.Errorf("%s: %w", o.Key, ErrNoObject)
	}
	if err != nil {
		return nil, o, err
	}
	if seeker, is := f.(io.Seeker); is {
		_, err = seeker.Seek(offset, io.SeekStart)
	} else {
		_, err = io.CopyN(io.Discard, f, offset)
	}
	if err != nil {
		return nil, o, errors.Join(err, f.Close())
	}
	if length < 0 {
		return f, o, nil
	}
	return struct {
		io.Reader
		io.Closer
	}{io.LimitReader(f, length), f}, o, nil
}

// List implements [Objects].
func (d Download) List(_ context.Context, prefix string) iter.Seq2[Listed, error] {
	return func(yield func(Listed, error) bool) {
		err := fs.WalkDir(d, path.Dir(prefix), func(name string, e fs.DirEntry, err error) error {
			switch {
			case err != nil:
				return err
			case e.IsDir() && name != "." && !strings.HasPrefix(name+"/", prefix):
				return fs.SkipDir
			case !e.Type().IsRegular() || !strings.HasPrefix(name, prefix):
				return nil
			}
			info, err := e.Info()
			if err == nil && !yield(Listed{Object: Object{Key: name}, Size: info.Size(), Written: info.ModTime(), Current: true}, nil) {
				return fs.SkipAll
			}
			return err
		})
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			yield(Listed{}, err)
		}
	}
}

// Folders implements [Objects].
func (d Download) Folders(_ context.Context, prefix string) (names []string, err error) {
	entries, err := fs.ReadDir(d, path.Clean(prefix))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	for _, e := range entries {
		if e.IsDir() {
			names = append(names, e.Name())
		}
	}
	return names, err
}
