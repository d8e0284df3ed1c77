package archive

// After an eviction, the bucket has a block's only copy. A test copy of the vault can continue the archive like a real
// successor, so only the copy that evicted may release holds and delete objects. The object evictorFile names it.

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"slices"

	"graven/internal/format/backupwire"
)

const evictorFile = "evicted-by.json"

// claim makes the source of the last backup the evictor, unless there is one. Callers hold v.mu.
func (v *Vault) claim(ctx context.Context) error {
	if v.claimed || v.source.Line == "" {
		return nil
	}
	evictor, err := v.readEvictor(ctx, nil)
	if err == nil && evictor == nil {
		text, _ := json.Marshal(v.source) // it cannot fail
		_, err = v.bucket.Put(ctx, v.dir.prefix+evictorFile, bytes.NewReader(text), PutOptions{Size: int64(len(text))})
	}
	v.claimed = err == nil
	return err
}

// readEvictor returns nil if there is none. listing is that of the vault's folder, or nil.
func (v *Vault) readEvictor(ctx context.Context, listing []Listed) (_ *backupwire.Copy, err error) {
	if listing == nil {
		listing, err = v.dir.list(ctx, evictorFile)
	}
	if !slices.ContainsFunc(listing, func(l Listed) bool { return l.Key == evictorFile && l.Current }) {
		return nil, err
	}
	body, _, err := v.bucket.Get(ctx, v.dir.full(Object{Key: evictorFile}), 0, -1)
	if err != nil {
		return nil, err
	}
	defer body.Close()
	var evictor backupwire.Copy
	if err := json.NewDecoder(io.LimitReader(body, 4<<10)).Decode(&evictor); err != nil {
		return nil, fmt.Errorf("reading %s: %w", evictorFile, err)
	}
	return &evictor, nil
}

// mayDestroy reports whether this pass may release holds and delete objects, and otherwise says why not.
func (p *pass) mayDestroy(earlier *index) (bool, error) {
	if len(p.pending) == 0 && p.listing == nil && !p.prunePending && !p.hasNewStub(earlier) {
		return true, nil // it has nothing to destroy
	}
	evictor, err := p.readEvictor(p.ctx, p.listing)
	switch {
	case err != nil:
		return false, err
	case evictor == nil:
		p.claimed = false
		for range p.evicted.Range { // evicted by a release before 0.4.0, which stored no such object, or an operator has deleted it
			return true, p.claim(p.ctx)
		}
	case p.copiedNode:
		p.note("no hold was released and nothing was deleted, because the archive has evicted blocks, and %s", backupwire.CopiedNodeAdvice)
		return false, nil
	case !p.source.IsAt(*evictor):
		p.note("no hold was released and nothing was deleted, because another copy of this vault has evicted blocks to this archive; "+
			"a test copy needs an archive of its own; only if this is the vault in service, delete the object %v",
			Location{p.place.Bucket, p.dir.full(Object{Key: evictorFile})})
		return false, nil
	}
	return true, nil
}
