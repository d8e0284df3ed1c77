package archive

import (
	"errors"
	"maps"
	"slices"
	"strings"
)

// A legal hold does not say who placed it. So the archive notes its own holds in the index, and releases each only once:
// a hold that appears afterwards is someone else's. The object releaseFile says whether the newest index's releases are
// still to be done. It has the key of the first index for which they are, or releasedText.
const (
	releaseFile  = "releasing.txt"
	releasedText = "none\n"
)

// readPending finds the releases that an interrupted backup has left.
func (p *pass) readPending() error {
	if p.pending = nil; p.last.index == nil || len(p.last.Release) == 0 {
		return nil
	}
	text, err := p.readSmall(Object{Key: releaseFile})
	if from := strings.TrimSpace(string(text)); indexKey.MatchString(from) && from <= p.last.key() {
		p.pending = slices.Clone(p.last.Release)
	}
	return err
}

// announceReleases precedes the upload of the new index. After a crash between the two, the announcement names a later
// index than the newest, and has no effect.
func (p *pass) announceReleases() error {
	if len(p.next.Release) == 0 || len(p.pending) > 0 {
		return nil
	}
	return p.putUnlocked(releaseFile, []byte(p.next.key()+"\n"))
}

// releasable returns the objects on which the archive has placed a hold that the new index does not need. Those that are
// owed a lock keep their holds for now.
func (p *pass) releasable() (list []Object, owed []part) {
	list, now := slices.Clone(p.pending), p.next.objects()
	parts := slices.AppendSeq([]part{p.self}, maps.Values(p.stored)) // a second response may have replaced some of those
	for _, f := range p.last.all() {
		parts = append(parts, f.Parts...)
	}
	for _, part := range parts {
		switch {
		case !part.Lock.Hold:
		case now[part.Object] == nil && part.Floor.After(p.now()):
			owed = append(owed, part)
		default:
			list = append(list, part.Object)
		}
	}
	return slices.DeleteFunc(list, func(o Object) bool { return now[o] != nil && now[o].Lock.Hold }), owed
}

// release carries out the releases that the newest index lists. They come after the index, so an index never claims a hold
// that is gone.
func (p *pass) release() error {
	if len(p.pending) == 0 {
		return nil
	}
	var refused []Object
	now := p.last.objects()
	err := inParallel(p.pending, func(o Object) error {
		if now[o] != nil && now[o].Lock.Hold || o == p.last.Object {
			return nil
		}
		err := p.bucket.Hold(p.ctx, p.dir.full(o), false)
		if err == nil || errors.Is(err, ErrNoObject) {
			return nil
		}
		p.shared.Lock()
		refused = append(refused, o)
		p.shared.Unlock()
		return p.refused(err)
	})
	if err != nil {
		return err
	}
	if p.pending = refused; len(refused) > 0 {
		return nil
	}
	return p.putUnlocked(releaseFile, []byte(releasedText))
}
