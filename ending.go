package graven

import (
	"context"
	"fmt"

	"graven/internal/engine/base"
	"graven/internal/engine/prove"
	"graven/internal/format/record"
	"graven/internal/format/record/retention"
	"graven/internal/maintenance/removal"
)

// FeatureClosed is the policy feature of a vault that accepts no new data; see [Vault.ClosePermanently].
const FeatureClosed = record.FeatureClosed

// ErrRemoved means that a vault was removed. It also matches [ErrNoVault].
var ErrRemoved = base.ErrRemoved

// ClosePermanently makes the vault refuse all new and changed data with [ErrDenied]. This cannot be undone. Reads, holds,
// shreds, grants, time stamps and changes of keys still work. successor is the verifier key of the log that continues
// the vault, or empty.
//
// The closing is a change of the policy. If the vault's own key is not enough for that, the error is ErrDenied: give
// [record.Policy.Closing] to [Vault.ProposePolicy]. Closing a closed vault writes nothing, and is [ErrConflict] if the
// successor differs.
func (v *Vault) ClosePermanently(ctx context.Context, successor string) (*retention.End, error) {
	switch doc, number := v.Policy(); {
	case !doc.Closed():
		if _, err := v.SetPolicy(ctx, doc.Closing(successor), number); err != nil {
			return nil, err
		}
	case doc.Successor != successor:
		return nil, fmt.Errorf("vault %q: %w: it is closed already, with the successor %q", v.Name(), ErrConflict, doc.Successor)
	}
	return v.End()
}

// End says whether the vault is closed, and proves it.
func (v *Vault) End() (*retention.End, error) { return prove.End(v.engine().View()) }

// Removed reports whether the vault has committed its removal. Background work uses it to stop without an error.
func (v *Vault) Removed() bool { return v.engine().Removed() }

// RemoveVault deletes a closed vault with its data keys and signing keys, and leaves a tombstone that keeps its name
// taken. This cannot be undone. The error is [ErrDenied] if the vault is not closed or an approval is missing, and also
// [ErrRetained] while a period, a lock or a hold covers anything. A mirror is judged by the records that it has.
//
// After a crash or an error, the same call completes the removal, and so does the next startup. It succeeds for a vault
// that was removed earlier. A [*Vault] that the caller still has can no longer be used.
func (s *Store) RemoveVault(ctx context.Context, name string, r retention.RemoveRequest) (*retention.RemovalReport, error) {
	return publicResult(removal.Remove(ctx, s.engine(), name, r))
}

// Tombstone returns what is left of a removed vault, or nil if no vault of that name was removed.
func (s *Store) Tombstone(name string) (*retention.End, error) { return s.engine().Tombstone(name) }
