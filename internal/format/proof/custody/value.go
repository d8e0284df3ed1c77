package custody

import (
	"crypto/cipher"
	"crypto/sha256"
	"fmt"
	"hash"
	"io"

	"graven/internal/format/proof"
	"graven/internal/format/record"
	"graven/internal/format/record/encryption"
)

// ValueCheck compares a stream of plaintext with the value of every link. Write all of it, and then call Err.
type ValueCheck struct {
	holdings []Holding
	sums     []hash.Hash // of each holding; nil for a reference
	to       io.Writer
	size     uint64 // of what was written
}

// NewValueCheck returns a check for holdings that [Chain.Inspect] has returned.
func NewValueCheck(holdings []Holding) *ValueCheck {
	plain := sha256.New()
	c := &ValueCheck{holdings: holdings, sums: make([]hash.Hash, len(holdings))}
	to := []io.Writer{plain}
	for i, h := range holdings {
		switch {
		case h.Reference:
		case h.valueKey == nil:
			c.sums[i] = plain
		default:
			c.sums[i] = sha256.New()
			c.sums[i].Write(h.valueKey.AppendHeader(nil))
			to = append(to, cipher.StreamWriter{S: h.valueKey.Stream(0), W: c.sums[i]})
		}
	}
	c.to = io.MultiWriter(to...)
	return c
}

// Write implements [io.Writer]. It never fails.
func (c *ValueCheck) Write(p []byte) (int, error) {
	c.size += uint64(len(p))
	return c.to.Write(p)
}

// Err returns an error that wraps [proof.ErrValue] unless every vault held the bytes that were written.
func (c *ValueCheck) Err() error {
	for i, h := range c.holdings {
		size := c.size
		if h.Enc != "" {
			size += encryption.Overhead
		}
		switch {
		case h.Reference:
		case h.Enc != "" && h.valueKey == nil:
			return fmt.Errorf("%w: link %d is about an encrypted value, and the chain lacks its key", proof.ErrValue, i+1)
		case record.ID(c.sums[i].Sum(nil)) != h.Value || size != h.Size:
			return fmt.Errorf("%w: the bytes are not those that link %d has under %q", proof.ErrValue, i+1, h.Key)
		}
	}
	return nil
}
