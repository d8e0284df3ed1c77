package object

import (
	"cmp"
	"fmt"

	"graven"
	"graven/internal/format/record/retention"
)

// Locate says where the value of a live version is now.
func (b *Bucket) Locate(e graven.Entry) (retention.Whereabouts, error) { return b.view.Locate(e) }

// Present returns the error that a read would give if a live version is erased, written off or missing.
func (b *Bucket) Present(e graven.Entry) error {
	switch where, err := b.Locate(e); {
	case err != nil || !where.Gone():
		return err
	case where.By != nil:
		return where.By
	default:
		_, err = b.view.Value(e) // it tells a missing key from missing bytes
		return cmp.Or(err, fmt.Errorf("%w: %s", graven.ErrDamaged, where.Cause))
	}
}
