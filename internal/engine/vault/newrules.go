package vault

import (
	"errors"
	"fmt"
	"slices"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/format/keyprefix"
	"graven/internal/format/record"
	"graven/internal/format/retain"
)

// FirstKey implements [keyprefix.Keys] for the users' keys.
func (v *Vault) FirstKey(prefix, from string) (string, error) {
	for e, err := range v.View().List(ledger.Query{Prefix: []byte(prefix), From: []byte(from), Deleted: true, Limit: 1}) {
		return string(e.Key), err
	}
	return "", nil
}

// RefusedRule makes a [keyprefix.Mistake] match [base.ErrInvalid], and returns other errors as they are.
func RefusedRule(err error) error {
	if errors.As(err, new(keyprefix.Mistake)) {
		return fmt.Errorf("%w: %w", base.ErrInvalid, err)
	}
	return err
}

// checkNewOnce refuses the mistakes among the write-once prefixes that a policy adds. Those in force stay as they are.
func (v *Vault) checkNewOnce(doc *record.Policy) error {
	covered := func(prefix string) bool {
		_, once := doc.WritesOnce(append([]byte{record.SpaceUser}, prefix...))
		return once
	}
	inForce := v.View().Policy().Once
	for _, prefix := range doc.Once {
		if _, old := slices.BinarySearch(inForce, prefix); old {
			continue
		}
		if err := retain.CheckOnce(prefix, v.FirstKey, covered); err != nil {
			return RefusedRule(fmt.Errorf("write-once rule: %w", err))
		}
	}
	return nil
}
