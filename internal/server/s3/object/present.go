package object

import (
	"cmp"
	"fmt"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/format/record/retention"
)

// Locate says where the value of a live version is now.
func (b *Bucket) Locate(e ledger.Entry) (retention.Whereabouts, error) { return b.view.LocateEntry(e) }

// Present returns the error that a read would give if a live version is erased, written off or missing.
func (b *Bucket) Present(e ledger.Entry) error {
	switch where, err := b.Locate(e); {
	case err != nil || !where.Gone():
		return err
	case where.By != nil:
		return where.By
	default:
		_, err = b.view.Value(e) // it tells a missing key from missing bytes
		return cmp.Or(err, fmt.Errorf("%w: %s", base.ErrDamaged, where.Cause))
	}
}
