package target

import (
	"bytes"
	"fmt"
	"slices"
	"strconv"

	"graven/cmd/graven/internal/cli"
	"graven/internal/engine/base"
	"graven/internal/format/notice"
	"graven/internal/format/proof"
	"graven/internal/format/record"
	"graven/internal/lanes"
)

// OpChoice is what --record SEQ [--op N] selects. Without --op, that is the record's only op with a value.
type OpChoice struct {
	Seq    uint64
	number int // -1 without --op
}

// ParseOpChoice reads the values of --record and --op.
func ParseOpChoice(seq, number string) (c OpChoice, err error) {
	if c.Seq, err = cli.ParseSeq(seq); err != nil || number == "" {
		c.number = -1
		return c, err
	}
	if c.number, err = strconv.Atoi(number); err != nil || c.number < 0 {
		return c, cli.Usage("op %q: expected a non-negative integer", number)
	}
	return c, nil
}

// Find returns the op and its number.
func (c OpChoice) Find(w View) (int, *record.Op, error) {
	if err := Reached(w, c.Seq); err != nil {
		return 0, nil, err
	}
	ops, err := w.Ops(c.Seq)
	switch {
	case err != nil:
		return 0, nil, err
	case c.number >= len(ops):
		return 0, nil, fmt.Errorf("op %d of record %d: %w: the record has %d ops", c.number, c.Seq, base.ErrNotFound, len(ops))
	case c.number >= 0:
		return c.number, &ops[c.number], nil
	}
	values, last := 0, 0
	for i := range ops {
		if ops[i].HasValue() && !lanes.IsNote(&ops[i]) && (i == 0 || !ops[i].IsAuthorship()) {
			values, last = values+1, i
		}
	}
	if values != 1 {
		return 0, nil, cli.Usage("record %d has %d values; choose one with --op N, see %w", c.Seq, values, notice.Run("graven show %d", c.Seq))
	}
	return last, &ops[last], nil
}

// StoredValue is a value as the ledger has it. For an encrypted value that is the ciphertext, which needs no data key.
type StoredValue struct {
	Seq       uint64 // the record that wrote it
	ID        record.ID
	Encrypted bool
	// Open fails with [retention.ErrErased] if the value was disposed of.
	Open func() (Value, error)
}

// StoredValueOfKey returns the value that a key has in a view.
func StoredValueOfKey(w View, key []byte) (*StoredValue, error) {
	e, err := w.Get(key)
	if err != nil {
		return nil, err
	}
	if r, remote := w.(*remoteView); remote { // the caller may have no right to read the record
		version := proof.Version{Seq: e.Seq, Value: e.Value, Size: e.Size}
		if enc, ok := r.encrypted.Load(e.Value); ok {
			version.Enc = enc.(string)
		}
		open := func() (Value, error) { return fetch(r.ctx, r.Client.StoredValue(r.ctx, key, version)) }
		return &StoredValue{e.Seq, e.Value, version.Enc != "", open}, nil
	}
	ops, err := w.Ops(e.Seq)
	encrypted := slices.ContainsFunc(ops, func(op record.Op) bool { return op.Value == e.Value && op.Enc != "" && bytes.Equal(op.Key, key) })
	return &StoredValue{e.Seq, e.Value, encrypted, func() (Value, error) { return asValue(w.(StoredView).StoredValue(e)) }}, err
}

// StoredValue returns the value of the chosen op.
func (c OpChoice) StoredValue(w View) (*StoredValue, error) {
	number, op, err := c.Find(w)
	if err != nil {
		return nil, err
	}
	if !op.HasValue() {
		return nil, cli.WithHint(
			fmt.Errorf("op %d of record %d: %w: it carries no value", number, c.Seq, base.ErrNotFound),
			notice.Sprintf("See the record's ops with: %s", notice.Run("graven show %d", c.Seq)),
		)
	}
	return &StoredValue{c.Seq, op.Value, op.Enc != "", func() (Value, error) {
		if r, remote := w.(*remoteView); remote {
			return fetch(r.ctx, r.Client.StoredValueOf(r.ctx, c.Seq, number, op))
		}
		return asValue(w.(StoredView).StoredValueAt(c.Seq, op))
	}}, nil
}
