package data

import (
	"runtime/debug"

	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/target"
	"graven/internal/client"
	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/format/record"
)

const (
	// MaxApplyLine bounds a line of apply's input: a value of 64 MiB in base64, and the fields around it.
	MaxApplyLine = 96 << 20
	// MaxApplyBlank bounds the bytes in blank lines, which no other limit counts.
	MaxApplyBlank = 16 << 20
)

// applyBudget adds up what apply has read. The vault enforces the same limits at the commit, but by
// then all of the input would be in memory.
type applyBudget struct {
	ops    int
	names  int // bytes of keys, range bounds and media types; the op lines are longer still
	inline int // bytes of values that stay in memory until the commit
	blank  int
}

// collectEagerly sets a soft memory limit until restore is called. Input just under all limits at once
// takes about 200 MB, and by default the heap grows to twice what is in use.
func collectEagerly() (restore func()) {
	before := debug.SetMemoryLimit(-1) // a negative limit only asks
	debug.SetMemoryLimit(min(before, 240<<20))
	return func() { debug.SetMemoryLimit(before) }
}

func overLimit(field string, value, limit int) error {
	if value > limit {
		return &base.LimitError{Field: field, Value: uint64(value), Limit: uint64(limit)}
	}
	return nil
}

// addOp counts an op before its value is read.
func (b *applyBudget) addOp(op *appliedOp) error {
	b.ops++
	if err := overLimit("ops", b.ops, record.MaxOps); err != nil {
		return cli.WithHint(err, "Nothing was written. Split the input into several transactions, for example with split -l 100000.")
	}
	b.names += len(op.media())
	for _, name := range []*string{op.key, op.from, op.to} {
		if name == nil {
			continue
		}
		key, err := cli.ParsePrefix(*name)
		if err == nil {
			err = overLimit("key", len(key), record.MaxKey)
		}
		if err != nil {
			return err
		}
		b.names += len(key)
	}
	return overLimit("op lines of the transaction", b.names, vault.MaxInline)
}

// addValue counts a staged value, unless it is on disk or at the server already.
func (b *applyBudget) addValue(c target.Content) error {
	inMemory := c.Size() <= client.MaxInline
	if local, ok := c.(vault.Content); ok {
		inMemory = local.Chunks() == nil
	}
	if inMemory {
		b.inline += int(c.Size())
	}
	return overLimit("values inside the transaction", b.inline, vault.MaxInline)
}

// addBlank counts a blank line and its line ending.
func (b *applyBudget) addBlank(line []byte) error {
	b.blank += len(line) + 1
	return overLimit("bytes in blank lines", b.blank, MaxApplyBlank)
}
