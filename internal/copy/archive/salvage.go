package archive

import (
	"cmp"
	"context"
	"errors"
	"io"
	"iter"
	"slices"
	"strconv"
	"strings"
	"time"

	"graven/internal/copy/backupset"
	"graven/internal/engine/base"
	"graven/internal/format/backupwire"
	"graven/internal/format/record"
)

// OpenDamaged is [Open] for a salvage. It also finds vaults that have lost all their indexes.
func OpenDamaged(ctx context.Context, objects Objects, prefix string, before time.Time) (*Saved, error) {
	s, err := open(ctx, &Saved{objects: objects, prefix: prefix, before: before})
	if err != nil {
		return nil, err
	}
	if len(s.List) == 0 {
		name, err := s.firstName(ctx)
		if err != nil {
			return nil, err
		}
		if name == "" {
			return Open(ctx, objects, prefix, before) // which says what is there
		}
		s.List = backupset.NewList(name)
	}
	others, err := objects.Folders(ctx, prefix+backupset.Others+"/")
	others = slices.DeleteFunc(others, func(name string) bool { return base.CheckName(name) != nil || !before.IsZero() })
	s.List = backupset.NewList(s.List[0], append(others, s.List...)...)
	return s, err
}

// firstName returns the name in the first record of the vault at the top, if there is one.
func (s *Saved) firstName(ctx context.Context) (string, error) {
	r := &Reader{dir: s.folder("")}
	if err := r.list(ctx, s.before); err != nil {
		return "", err
	}
	for _, l := range r.listing {
		if name, offset := backupwire.FragmentOf(l.Key); offset != 0 || strings.ReplaceAll(name, "0", "") != "log/log-.jsonl" {
			continue
		}
		in := &joined{ctx: ctx, dir: r.dir, left: []byteRange{{l.Object, 0, min(l.Size, record.MaxLine)}}}
		text, err := io.ReadAll(in)
		if err = errors.Join(err, in.Close()); err != nil && !errors.Is(err, base.ErrDamaged) {
			return "", err
		}
		line, _, _ := strings.Cut(string(text), "\n")
		if rec, err := record.Parse([]byte(line)); err == nil {
			if g, is := rec.Body.(*record.Genesis); is {
				return g.Name, nil
			}
		}
	}
	return "", nil
}

// Fragments returns every version of the vault's objects: those of the index, and then the others from the newest to
// the oldest. Checkpoints are only in that order.
func (r *Reader) Fragments() ([]backupwire.Fragment, error) {
	var own map[Object]*part
	if r.index != nil {
		own = r.index.objects()
	}
	var first, others []backupwire.Fragment
	for _, l := range slices.SortedStableFunc(slices.Values(r.listing), func(a, b Listed) int { return b.Written.Compare(a.Written) }) {
		f := backupwire.Fragment{Size: l.Size, Open: func(ctx context.Context, offset, length int64) (io.ReadCloser, error) {
			return &joined{ctx: ctx, dir: r.dir, left: []byteRange{{l.Object, offset, length}}}, nil
		}}
		if f.Name, f.Offset = backupwire.FragmentOf(l.Key); own[l.Object] != nil && l.Key != noteFile {
			first = append(first, f)
		} else {
			others = append(others, f)
		}
	}
	return append(first, others...), nil
}

// sizeOfIndex returns the size in the key of an index, and 0 for other keys.
func sizeOfIndex(key string) uint64 {
	if !indexKey.MatchString(key) {
		return 0
	}
	digits, _, _ := strings.Cut(strings.TrimPrefix(key, indexFolder), "-")
	size, _ := strconv.ParseUint(digits, 10, 64) // too large a number gives the largest
	return size
}

// Manifests yields those of the intact indexes with sizes from above+1 to atMost, the newest first.
func (r *Reader) Manifests(ctx context.Context, above, atMost uint64) iter.Seq2[string, error] {
	return func(yield func(string, error) bool) {
		for _, l := range slices.SortedStableFunc(slices.Values(r.listing), func(a, b Listed) int { return cmp.Compare(b.Key, a.Key) }) {
			if size := sizeOfIndex(l.Key); size <= above || size > atMost {
				continue
			}
			switch x, err := r.dir.index(ctx, l.Object); {
			case errors.Is(err, base.ErrDamaged), errors.Is(err, ErrNoObject):
			case err != nil:
				yield("", err)
				return
			case !yield(x.Manifest, nil):
				return
			}
		}
	}
}

// Indexed returns the greatest size that the key of an index has now, whether that index is intact or not.
func (r *Reader) Indexed(ctx context.Context) (size uint64, err error) {
	list, err := r.dir.list(ctx, indexFolder)
	for _, l := range list {
		size = max(size, sizeOfIndex(l.Key))
	}
	return size, err
}
