package vault

import (
	"context"
	"fmt"

	"graven/internal/engine/base"
	"graven/internal/engine/prove"
	"graven/internal/format/record/retention"
)

// ClosePermanently makes the vault refuse all new and changed data with [base.ErrDenied]. This cannot be undone. Reads, holds,
// shreds, grants, time stamps and changes of keys still work. successor is the verifier key of the log that continues
// the vault, or empty.
//
// The closing is a change of the policy. If the vault's own key is not enough for that, the error is base.ErrDenied: give
// [record.Policy.Closing] to [Vault.ProposePolicy]. Closing a closed vault writes nothing, and is [base.ErrConflict] if the
// successor differs.
func (v *Vault) ClosePermanently(ctx context.Context, successor string) (*retention.End, error) {
	switch doc, number := v.Policy(); {
	case !doc.Closed():
		if _, err := v.SetPolicy(ctx, doc.Closing(successor), number); err != nil {
			return nil, err
		}
	case doc.Successor != successor:
		return nil, fmt.Errorf("vault %q: %w: it is closed already, with the successor %q", v.Name(), base.ErrConflict, doc.Successor)
	}
	return v.End()
}

// End says whether the vault is closed, and proves it.
func (v *Vault) End() (*retention.End, error) { return prove.End(v.View()) }
