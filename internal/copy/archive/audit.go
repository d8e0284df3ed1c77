package archive

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"graven/internal/engine/base"
	"graven/internal/format/notice"
)

// audit reads the newest index, and compares it with the bucket.
func (p *pass) audit() (err error) {
	if err := p.readLast(); err != nil {
		return err
	}
	if err := p.tolerate(p.readPending()); err != nil {
		return err
	}
	if p.listing, err = p.dir.list(p.ctx, ""); err != nil {
		return err
	}
	if p.last.index != nil {
		p.options.Verify = p.options.Verify || p.sampleIsDamaged()
		if err := p.auditFiles(); err != nil {
			return err
		}
	}
	if err := p.findExtra(); err != nil {
		return err
	}
	p.audited = p.now()
	return nil
}

// readLast reads the newest index. If its layers are lost, the pass writes them again: from memory, or else from the vault
// and the blocks in the bucket.
func (p *pass) readLast() error {
	roots := p.dir
	roots.forBackup = true
	last, notes, err := roots.newest(p.ctx, time.Time{})
	switch {
	case err != nil:
		return err
	case last.index == nil && last.unreadable.err != nil:
		return last.unreadable.err
	case last.index == nil && len(notes) > 0:
		return fmt.Errorf("%w: %s; the archive may be longer or of another history, so keep it and use another prefix", ErrIndex, notes[0])
	}
	p.report.Notes, p.unreadable = append(p.report.Notes, notice.Plain(notes)...), last.unreadable
	if last.index != nil {
		whole, err := p.dir.withLayers(p.ctx, last.index, map[string]error{})
		switch {
		case err == nil:
			last.index = whole
		case !errors.Is(err, base.ErrDamaged) && !isRefusal(err):
			return err
		case p.last.index != nil && p.last.Object == last.Object:
			last.index, p.last.entries = p.last.index, nil
		default:
			last.Surveyed = time.Time{}
		}
		if err != nil {
			p.note("the index is written again in full: %v", err)
		}
	}
	p.last, p.self = last, part{Object: last.Object}
	return nil
}

// findExtra finds intact sealed blocks that the last backup does not have.
func (p *pass) findExtra() error {
	hashOf := func(key string) string { return strings.TrimSuffix(key[strings.LastIndexByte(key, '/')+1:], ".blk") }
	versions := map[string][]Listed{}
	for _, l := range p.listing {
		hash := hashOf(l.Key)
		if len(hash) == 64 && l.Key == sealedName(hash) && !p.has(l.Key) && p.last.file(stubName(hash)) == nil {
			versions[l.Key] = append(versions[l.Key], l)
		}
	}
	rebuilding := p.last.index != nil && p.last.file(noteFile) == nil
	return inParallel(slices.Sorted(maps.Keys(versions)), func(key string) error {
		for i, l := range versions[key] {
			c, err := p.dir.compare(p.ctx, l.Object, l.Size, hashOf(key))
			if err != nil && !p.concernsOneObject(err) {
				return err
			}
			// Nothing else says any more which version is the block, and it may be the only copy. The first is the archive's own.
			if c.intact || rebuilding && errors.Is(err, ErrCold) && i == len(versions[key])-1 {
				p.shared.Lock()
				p.extra[key] = p.reused(l.Object, l.Size, hashOf(key))
				p.shared.Unlock()
				break
			}
		}
		return nil
	})
}

// has reports whether the last backup has a file, and nothing is known against it.
func (p *pass) has(name string) bool {
	if p.last.file(name) == nil {
		return false
	}
	_, missing := p.last.Missing[name]
	return !missing && !p.lacks[name]
}

func stubName(hash string) string { return stubFolder + hash + ".stub" }

// auditFiles finds the files of the last backup whose objects are gone or, with Verify, damaged.
func (p *pass) auditFiles() error {
	listed := map[Object]Listed{}
	for _, l := range p.listing {
		listed[l.Object] = l
	}
	p.actual = map[Object]Lock{}
	var hidden []string
	err := inParallel(slices.Concat(p.last.Files, p.last.Layers), func(f file) error {
		if err := p.dir.fetchTail(p.ctx, &f); err != nil && !p.concernsOneObject(err) {
			return err
		}
		for _, part := range f.Parts {
			l, intact := listed[part.Object]
			if !intact && (part.Key != f.Name || !isFinal(f.Name)) { // the others are compared before their upload
				if c, err := p.dir.compare(p.ctx, Object{Key: part.Key}, part.Size, part.SHA256); err == nil && c.intact {
					p.found.Store(part.Key, true)
				}
			}
			intact = intact && l.Size == part.Size
			if intact && p.options.Verify {
				var err error
				if intact, err = p.verify(part); err != nil {
					return err
				}
			}
			p.shared.Lock()
			if !intact {
				p.lacks[f.Name] = true
			} else if !l.Current && (isFinal(part.Key) || f.State != nil || layerKey.MatchString(part.Key)) {
				hidden = append(hidden, part.Key)
			}
			p.shared.Unlock()
		}
		return nil
	})
	if slices.Sort(hidden); len(hidden) > 0 {
		p.note("overwritten or hidden by a delete marker: %s; a restore reads the right versions, but a plain download does not", some(hidden))
	}
	if f := p.last.file(manifestFile); f != nil { // the index was uploaded with the same hold
		p.self.Lock.Hold, p.self.Floor = f.Parts[0].Lock.Hold || !p.last.Floor.IsZero(), p.last.Floor
	}
	return err
}

// verify hashes an object, and reads its lock. An object that cannot be read is reported, and stays in the index.
func (p *pass) verify(part part) (intact bool, err error) {
	c, err := p.dir.compare(p.ctx, part.Object, part.Size, part.SHA256)
	if err != nil {
		return true, p.tolerate(err)
	}
	if !c.intact || part.Lock == (Lock{}) {
		return c.intact, nil
	}
	lock, err := p.bucket.Lock(p.ctx, p.dir.full(part.Object))
	if err == nil {
		lock, err = lock.readBack(part.Lock, p.dir.full(part.Object))
	}
	if err != nil {
		return true, p.refused(err)
	}
	p.shared.Lock()
	defer p.shared.Unlock()
	p.actual[part.Object] = lock
	return true, nil
}

// readBack fails if a part of the lock that the index notes could not be read back.
func (l Lock) readBack(noted Lock, o Object) (Lock, error) {
	l.DateUnread, l.HoldUnread = l.DateUnread && !noted.Until.IsZero(), l.HoldUnread && noted.Hold
	return l, l.Unread(o)
}

// noteRepairs names the files that the audit has missed, and that the new backup has.
func (p *pass) noteRepairs() {
	names := slices.DeleteFunc(slices.Sorted(maps.Keys(p.lacks)), func(name string) bool {
		_, missing := p.next.Missing[name]
		return missing || p.next.file(name) == nil || p.wasCopied(p.last.file(name))
	})
	if len(names) > 0 {
		p.note("missing or damaged in the bucket, and uploaded again: %s", some(names))
	}
}

// wasCopied reports whether a file has only changed its versions, as in a copy of the bucket.
func (p *pass) wasCopied(f *file) bool {
	return f != nil && !slices.ContainsFunc(f.Parts, func(part part) bool {
		_, found := p.found.Load(part.Key)
		return !found
	})
}
