package archive

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"
	"time"

	"graven/internal/engine/base"
	"graven/internal/format/record"
)

// Locator finds the archive's copies of a vault's blocks; see [Vault.Locate].
type Locator interface {
	Locate(ctx context.Context, block record.ID) (location string, lockedUntil time.Time, held bool, err error)
}

// watched is a [Locator] for a vault that another node archives. It only reads, and is not safe for concurrent use.
type watched struct {
	Vault      // with the newest index that was read
	found bool // the vault's folder is known
	fresh bool // the index was read in this round
}

// Locate reads the newest index when the one that it has lacks the block, at most once in a round.
func (w *watched) Locate(ctx context.Context, block record.ID) (location string, lockedUntil time.Time, held bool, err error) {
	location, lockedUntil, held, err = w.Vault.Locate(ctx, block)
	if w.fresh || !errors.Is(err, fs.ErrNotExist) {
		return location, lockedUntil, held, err
	}
	w.fresh = true
	if err := w.read(ctx); err != nil {
		return "", time.Time{}, false, err
	}
	return w.Vault.Locate(ctx, block)
}

func (w *watched) read(ctx context.Context) error {
	if !w.found {
		s, err := open(ctx, &Saved{objects: w.bucket, prefix: w.place.Prefix, forBackup: true})
		if err != nil || !slices.Contains(s.List, w.name) {
			return err
		}
		s.forBackup = false // a vault's folder gives whole indexes
		w.dir, w.found = s.folder(w.name), true
	}
	newest, _, err := w.dir.newest(ctx, time.Time{})
	if err == nil {
		w.last = newest
	}
	return err
}

// afterOthers calls [FollowOptions.After] for the vaults that this node holds but does not archive.
func (f *Follower) afterOthers(ctx context.Context, names []string) {
	others := map[string]*watched{}
	for _, name := range names {
		if own := f.vaults[name]; own != nil && own.vault != nil || ctx.Err() != nil {
			continue
		}
		v, err := f.options.Replica(name)
		if err != nil { // it is being copied
			continue
		}
		w := f.others[name]
		if w == nil {
			w = &watched{Vault: Vault{Archive: f.archive, name: name}}
		}
		others[name], w.fresh = w, false
		f.after(ctx, name, v, w)
	}
	f.others = others
}

// ReadAt fills p with the bytes at an offset of an object. If the bucket lacks that version, as a copy of the bucket does,
// it reads the key's current one.
func ReadAt(ctx context.Context, from Objects, l Location, p []byte, offset int64) error {
	if len(p) == 0 {
		return nil
	}
	body, _, err := from.Get(ctx, l.Object, offset, int64(len(p)))
	if errors.Is(err, ErrNoObject) && l.Version != "" {
		body, _, err = from.Get(ctx, Object{Key: l.Key}, offset, int64(len(p)))
	}
	if err != nil {
		return err
	}
	defer body.Close()
	if _, err = io.ReadFull(body, p); errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		return fmt.Errorf("%w: %v ends before offset %d", base.ErrDamaged, l, offset+int64(len(p)))
	}
	return err
}
