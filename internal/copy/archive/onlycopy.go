package archive

import (
	"slices"
	"strings"

	"graven/internal/format/notice"
)

// A block may have been evicted because of a hold alone. The archive then keeps that hold after the ledger has released
// it, until the block is recalled, disposed of, or locked by a period.

// noteEvicted takes the archive to which the vault has evicted a block, which may be another one.
func (p *pass) noteEvicted(name, archive string) {
	if archive == "" {
		return
	}
	here := Location{p.place.Bucket, p.dir.full(Object{Key: name})}
	if here.String() == archive+"/"+name {
		p.evicted.Store(name, true)
	}
}

// needsItsHold reports whether an object may be a block's only copy, and has no date that protects it.
func (p *pass) needsItsHold(o part) bool {
	_, onlyCopy := p.evicted.Load(o.Key)
	if p.othersEvict {
		onlyCopy = strings.HasPrefix(o.Key, sealedFolder)
	}
	return onlyCopy && !o.Lock.Until.After(p.now())
}

// noteKeptHolds names those blocks. A server repeats it only when it audits the bucket, or when another hold has ended.
func (p *pass) noteKeptHolds() {
	kept := slices.DeleteFunc(slices.Clone(p.next.Files), func(f file) bool {
		return !f.Parts[0].Lock.Hold || !p.needsItsHold(f.Parts[0]) || p.required(f.Parts[0], f.Group).Lock.Hold
	})
	isNews := p.listing != nil || len(kept) > p.keptHolds
	p.keptHolds = len(kept)
	if len(kept) > 0 && isNews {
		p.note("%d blocks, such as %s, keep their legal holds in the bucket, which may have their only copies after an eviction; "+
			"to release them, give their class a period, dispose of them, or bring them back with %s", len(kept), kept[0].Name, notice.Run("graven recall"))
	}
}
