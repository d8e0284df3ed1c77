package filetree

import (
	"bytes"
	"cmp"
	"context"
	"iter"
	"slices"
	"strings"
	"unique"

	"graven/cmd/graven/internal/files/treemeta"
	"graven/internal/engine/ledger"
	"graven/internal/format/record"
)

// version is what an import needs to know about a key.
type version struct {
	key          string
	mediaType    string
	seq, n, size uint64
	value        record.ID
	chunks       *record.ID
	deleted      bool // by this import
}

func versionOf(e ledger.Entry) version {
	return version{key: string(e.Key), mediaType: unique.Make(e.Type).Value(), seq: e.Seq, n: e.N, size: e.Size, value: e.Value, chunks: e.Chunks}
}

func (v *version) entry() ledger.Entry {
	return ledger.Entry{Key: []byte(v.key), Seq: v.seq, N: v.n, Live: true, Value: v.value, Size: v.size, Type: v.mediaType, Chunks: v.chunks}
}

func (v *version) isPart() bool { return treemeta.IsPart(v.key, v.mediaType) }

// listing holds the keys under a prefix as they were when an import began.
type listing struct {
	versions []version                 // in key order
	parts    map[string][]ledger.Entry // by stem, in the order of their numbers
}

func list(ctx context.Context, r Reader, prefix string) (*listing, error) {
	l := &listing{parts: map[string][]ledger.Entry{}}
	for e, err := range r.List(ledger.Query{Prefix: []byte(prefix)}) {
		if err = cmp.Or(err, ctx.Err()); err != nil {
			return nil, err
		}
		v := versionOf(e)
		l.versions = append(l.versions, v)
		if v.isPart() {
			stem, _, _ := treemeta.SplitKey(v.key)
			e.Key = bytes.Clone(e.Key)
			l.parts[stem] = append(l.parts[stem], e)
		}
	}
	return l, nil
}

func (l *listing) search(key string) (int, bool) {
	return slices.BinarySearchFunc(l.versions, key, func(v version, key string) int { return strings.Compare(v.key, key) })
}

// get returns the version of a key, or nil if the key is absent.
func (l *listing) get(key string) *version {
	if i, ok := l.search(key); ok && !l.versions[i].deleted {
		return &l.versions[i]
	}
	return nil
}

// under yields the keys that begin with prefix and were not deleted.
func (l *listing) under(prefix string) iter.Seq[*version] {
	return func(yield func(*version) bool) {
		i, _ := l.search(prefix)
		for ; i < len(l.versions) && strings.HasPrefix(l.versions[i].key, prefix); i++ {
			if v := &l.versions[i]; !v.deleted && !yield(v) {
				return
			}
		}
	}
}

// rivals yields the keys that contradict a path of this kind at key. A newer metadata entry hides
// them from an export.
func (l *listing) rivals(key string, kind treemeta.Kind) iter.Seq[*version] {
	return func(yield func(*version) bool) {
		if v := l.get(key); v != nil && kind != treemeta.File && !yield(v) {
			return
		}
		if kind != treemeta.Dir {
			l.under(key + "/")(yield)
		}
	}
}

// outdated reports whether a key was written after the entry that describes or hides it.
func (l *listing) outdated(stem string, r recorded) bool {
	if r.Name == treemeta.Self {
		return false
	}
	if v := l.get(stem + r.Name); v != nil && v.seq > r.seq {
		return true
	}
	for v := range l.rivals(stem+r.Name, r.Kind) {
		if v.seq >= r.seq {
			return true
		}
	}
	return false
}
