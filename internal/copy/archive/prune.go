package archive

import (
	"errors"
	"maps"
	"math/rand/v2"
	"path"
	"slices"
	"strings"
	"sync/atomic"

	"graven/internal/engine/base"
)

// maxRefusals ends the deletion of old objects if so many in a row are locked, or if deleting is not permitted.
const maxRefusals = 32

// prune deletes disposed blocks, and the objects that only old backups use. earlier is the backup before this one.
func (p *pass) prune(earlier *index) (err error) {
	if p.KeepEarlier != nil && p.KeepEarlier() {
		p.prunePending = p.prunePending || p.listing != nil || p.hasNewStub(earlier)
		return nil
	}
	if p.listing == nil && (p.prunePending || p.hasNewStub(earlier)) {
		if p.listing, err = p.dir.list(p.ctx, ""); err != nil {
			return err
		}
	}
	if p.prunePending = false; p.listing == nil {
		return nil
	}
	left, err := p.delete(p.disposedObjects())
	if err != nil {
		return err
	}
	if len(left) > 0 {
		p.note("values that were disposed of may still be in the bucket, which refuses to delete %s; later backups try again", some(left))
	}
	old, err := p.oldObjects()
	if err != nil {
		return err
	}
	// In a fixed order, objects with long locks would keep all those after them.
	rand.Shuffle(len(old), func(i, j int) { old[i], old[j] = old[j], old[i] })
	// Indexes go first, so that an interruption leaves none without its layers.
	isIndex := func(o Object) bool { return indexKey.MatchString(o.Key) }
	rest := slices.DeleteFunc(slices.Clone(old), isIndex)
	if _, err := p.delete(slices.DeleteFunc(old, func(o Object) bool { return !isIndex(o) })); err != nil {
		return err
	}
	_, err = p.delete(rest)
	return err
}

func (p *pass) hasNewStub(earlier *index) bool {
	return slices.ContainsFunc(p.last.Files, func(f file) bool { return strings.HasPrefix(f.Name, stubFolder) && earlier.file(f.Name) == nil })
}

// disposed returns the keys of the blocks that have stubs, and the folders of their pieces.
func (x *index) disposed() map[string]bool {
	gone := map[string]bool{}
	for _, f := range x.Files {
		if hash, is := strings.CutPrefix(strings.TrimSuffix(f.Name, ".stub"), stubFolder); is && len(hash) == 64 {
			gone[sealedName(hash)], gone[lostFolder+hash+".stub"] = true, true
			if f.Was != "" && x.file(f.Was) == nil {
				gone[pieceFolder+f.Was] = true
			}
		}
	}
	return gone
}

// disposedObjects returns the versions of the blocks that have stubs, and the pieces from when those blocks were open.
func (p *pass) disposedObjects() (list []Object) {
	gone := p.last.disposed()
	for _, l := range p.listing {
		if gone[l.Key] && p.last.file(l.Key) == nil || gone[path.Dir(l.Key)] {
			list = append(list, l.Object)
		}
	}
	return list
}

// oldObjects returns the versions that no backup of the last [shortLock] uses. Blocks and complete log files are never
// among them.
func (p *pass) oldObjects() (list []Object, err error) {
	limit := p.now().Add(-shortLock)
	if !slices.ContainsFunc(p.listing, func(l Listed) bool { return l.Written.Before(limit) }) {
		return nil, nil
	}
	first, _, err := p.dir.newest(p.ctx, limit)
	if err != nil || first.index == nil {
		return nil, err
	}
	// A later backup uses what this one does, or what was uploaded after it.
	then, now := first.objects(), p.last.objects()
	for _, l := range p.listing { // the last complete backup stays too
		if l.Key != p.last.Complete {
			continue
		}
		complete, err := p.dir.index(p.ctx, l.Object)
		if err != nil && !errors.Is(err, base.ErrDamaged) {
			return nil, err
		}
		maps.Copy(then, complete.objects())
		then[l.Object] = &part{}
	}
	for i, l := range p.listing {
		own := isReleasable(l.Key) || l.Key == releaseFile && !l.Current || isSpent(p.listing, i)
		if own && !isFinal(l.Key) && l.Written.Before(first.Written) && then[l.Object] == nil && now[l.Object] == nil && l.Object != p.last.Object &&
			(l.Version != "" || p.last.file(l.Key) == nil) { // without a version, the key has been written again since
			list = append(list, l.Object)
		}
	}
	return list, nil
}

// delete returns the keys that the bucket has refused to delete.
func (p *pass) delete(list []Object) (left []string, err error) {
	var refusals atomic.Int64
	err = inParallel(list, func(o Object) error {
		if refusals.Load() < maxRefusals {
			err := p.bucket.Delete(p.ctx, p.dir.full(o))
			if err == nil || errors.Is(err, ErrNoObject) {
				refusals.Store(0)
				return nil
			}
			if !errors.Is(err, base.ErrDenied) && p.tolerate(err) != nil {
				return err
			}
			refusals.Add(1)
		}
		p.shared.Lock()
		defer p.shared.Unlock()
		left = append(left, o.Key)
		return nil
	})
	slices.Sort(left)
	return left, err
}
