package target

import (
	"errors"
	"fmt"

	"graven/cmd/graven/internal/cli"
	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/format/record"
	"graven/internal/format/record/retention"
)

// Author returns a change by the actor of the settings, with its signature if there is a key.
func Author(a *cli.App, v Ledger, reason string) (retention.Change, error) {
	if _, err := v.Begin("", Filing{}); err != nil { // a server refuses --actor without --sign
		return retention.Change{}, err
	}
	return a.Change(reason)
}

// PrintReceipt prints the receipt of a change that was just committed.
func PrintReceipt(a *cli.App, v Ledger, seq uint64) error {
	r, err := receipt(a, v.View(), seq)
	if err != nil {
		return fmt.Errorf("record %d is durable, but: %w", seq, err)
	}
	return a.Receipt(r, func() string { return describeChange(v.View(), seq) })
}

// receipt describes a record under the checkpoint of w.
func receipt(a *cli.App, w View, seq uint64) (*vault.Receipt, error) {
	r := &vault.Receipt{Seq: seq, Size: w.Size(), Root: w.Head().Root, Checkpoint: w.Checkpoint(), Warnings: a.Warned()}
	if !a.JSON() {
		return r, nil
	}
	line, err := w.Record(seq)
	if errors.Is(err, base.ErrDenied) {
		return r, nil // a caller may be allowed to make the change, but not to read the log
	}
	if err != nil {
		return nil, err
	}
	frame, err := record.ParseFrame(line)
	if err != nil {
		return nil, err
	}
	r.Time = frame.Time
	r.Commit, err = w.Record(r.Size - 1)
	return r, err
}
