package archive

import (
	"errors"
	"math/rand/v2"
	"slices"
)

// An audit hashes at most so many old objects, and so many bytes. Only the first of them may be larger.
const (
	sampleObjects  = 64
	sampleBytes    = 32 << 20
	maxSampledSize = 1 << 30
)

// sampleIsDamaged hashes a random share of the last backup. The listing shows objects that are missing or have another
// size, and one that cannot be read, as in cold storage, says nothing.
func (p *pass) sampleIsDamaged() bool {
	sizes := map[Object]int64{}
	for _, l := range p.listing {
		sizes[l.Object] = l.Size
	}
	var parts []part
	for _, f := range p.last.Files {
		parts = append(parts, f.Parts...)
	}
	parts = slices.DeleteFunc(parts, func(o part) bool { return o.Size == 0 || sizes[o.Object] != o.Size })
	rand.Shuffle(len(parts), func(i, j int) { parts[i], parts[j] = parts[j], parts[i] })
	damaged := errors.New("the object is damaged")
	return errors.Is(inParallel(boundedShare(parts), func(o part) error {
		if c, err := p.dir.compare(p.ctx, o.Object, o.Size, o.SHA256); err == nil && c.exists && !c.intact {
			return damaged
		}
		return nil
	}), damaged)
}

// boundedShare returns the first parts that fit the bounds of a sample.
func boundedShare(parts []part) (share []part) {
	left := int64(sampleBytes)
	for _, o := range parts {
		if len(share) < sampleObjects && (o.Size <= left || len(share) == 0 && o.Size <= maxSampledSize) {
			share, left = append(share, o), left-o.Size
		}
	}
	return share
}
