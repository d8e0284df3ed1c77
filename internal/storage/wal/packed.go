package wal

import (
	"fmt"

	"graven/internal/format/record"
)

// Pack appends a group as one frame that stands by itself, outside of a log's files: its
// generation says under which term of a cluster it was proposed, and its salt is 0.
func (g *Group) Pack(dst []byte, vault record.VaultID, term uint64) ([]byte, error) {
	if err := g.validate(); err != nil {
		return dst, err
	}
	h := g.header()
	h.vault, h.generation = vault, term
	return g.appendFrame(dst, &h), nil
}

// Unpack reads what Pack wrote. The group's bytes are those of frame.
func Unpack(frame []byte) (vault record.VaultID, term uint64, g Group, err error) {
	h, n, err := parseHeader(frame)
	if err != nil {
		return vault, 0, g, fmt.Errorf("packed group: %w", err)
	}
	body := frame[n:]
	switch {
	case h.salt != 0:
		err = fmt.Errorf("packed group: %w: salt %016x, expected 0", ErrInvalid, h.salt)
	case h.body != uint64(len(body)):
		err = fmt.Errorf("packed group: %w: %d bytes after the header, expected %d", ErrInvalid, len(body), h.body)
	default:
		if sum := checksum(frame[:n-sumLength-1], body); sum != h.sum {
			err = fmt.Errorf("packed group: %w: checksum %016x, expected %016x", ErrInvalid, sum, h.sum)
		}
	}
	if err == nil {
		g, err = parseBody(&h, body)
	}
	return h.vault, h.generation, g, err
}

// PackedFor returns the vault of a packed group without a look at the rest; false: it is none.
func PackedFor(frame []byte) (vault record.VaultID, ok bool) {
	h, _, err := parseHeader(frame)
	return h.vault, err == nil
}
