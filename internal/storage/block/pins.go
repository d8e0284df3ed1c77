package block

import (
	"fmt"
	"path"

	"graven/internal/format/record"
)

// Pin is a sealed block.
type Pin struct {
	Name string // of the file, relative to the vault's folder
	ID   record.ID
	Size uint64 // of the file in bytes
}

// Pins returns the sealed blocks that hold all artifacts up to a mark: of each
// class those up to the block that the mark stands in, and the chunk blocks that
// were admitted before it. The mark stands where [Store.Advance] began new blocks.
// The error matches ErrMissing if one of them is not sealed, or that is not
// recorded yet.
func (s *Store) Pins(m Mark) ([]Pin, error) {
	ends := map[string]ClassMark{}
	for _, at := range m.Classes {
		ends[at.Class] = at
	}
	numbered := map[string][]Pin{}
	var chunks []Pin
	for rec, err := range s.knownBlocks() {
		if err != nil {
			return nil, err
		}
		pin := Pin{Name: path.Join(s.dir.Path(), sealedName(rec.ID)), ID: rec.ID, Size: rec.Size}
		if rec.Number == nil {
			chunks = append(chunks, pin)
			continue
		}
		end, number := ends[rec.Class], *rec.Number
		isNext := number == uint64(len(numbered[rec.Class]))
		if isNext && (number < end.Number || number == end.Number && rec.Count >= end.Count) {
			numbered[rec.Class] = append(numbered[rec.Class], pin)
		}
	}
	var pins []Pin
	for _, at := range m.Classes {
		if found := uint64(len(numbered[at.Class])); found <= at.Number {
			return nil, fmt.Errorf("%w: block %d of class %s is not sealed with all of its artifacts", ErrMissing, found, at.Class)
		}
		pins = append(pins, numbered[at.Class]...)
	}
	if m.Chunks > uint64(len(chunks)) {
		return nil, fmt.Errorf("%w: %d chunk blocks, expected %d", ErrMissing, len(chunks), m.Chunks)
	}
	return append(pins, chunks[:m.Chunks]...), nil
}
