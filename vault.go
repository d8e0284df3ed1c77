package graven

import (
	"context"

	"graven/internal/engine/vault"
	"graven/internal/format/notice"
	"graven/internal/format/record"
	"graven/internal/format/record/retention"
	"graven/internal/maintenance/check"
)

// Vault is one ledger. Any number of goroutines may commit to it and read it. [Store.Close] closes it.
type Vault vault.Vault

func (v *Vault) engine() *vault.Vault { return (*vault.Vault)(v) }

// Name returns the vault's name in its store.
func (v *Vault) Name() string { return v.engine().Name() }

// ID returns the vault's id, which is 128 random bits.
func (v *Vault) ID() record.VaultID { return v.engine().ID() }

// Origin returns the name of the vault's log in checkpoints.
func (v *Vault) Origin() string { return v.engine().Origin() }

// VKeys returns the vault's public keys: first the log's Ed25519 key, then the cosigner's ML-DSA-44 key. Give the first
// to whoever verifies proofs.
func (v *Vault) VKeys() []string { return v.engine().VKeys() }

// View returns the newest durable position.
func (v *Vault) View() *View { return (*View)(v.engine().View()) }

// Await returns the newest view as soon as the log has more than size records. A vault that was opened for reading
// does not grow.
func (v *Vault) Await(ctx context.Context, size uint64) (*View, error) {
	return viewOf(v.engine().Await(ctx, size))
}

// Publish writes the checkpoint file over all that was committed, so that other processes see it. The vault does that
// by itself within [Options.PublishEvery].
func (v *Vault) Publish() error { return v.engine().Publish() }

// Notice is a warning or a note. Its Text is for people, and may be reworded. Its Kind, such as "clock", is for programs.
// In JSON it is its text.
type Notice = notice.Notice

// Warnings returns what needs an operator's attention: a clock that is wrong or unconfirmed, data keys without a
// backup, and half of any limit that the vault can grow into.
func (v *Vault) Warnings() []Notice { return check.Warnings(v.engine()) }

// Policy returns a copy of the policy in force, and its number. The first has the number 0.
func (v *Vault) Policy() (doc record.Policy, number uint64) { return v.engine().Policy() }

// SetPolicy replaces the policy that has the number after. If another one is in force, the error is a
// [*ConflictError]. Features can be added, but never removed. The vault's own key signs the change; if more keys must
// sign, use "graven policy set --propose". This makes keys with a prefix write-once; the prefix "" would cover all keys:
//
//	policy, number := vault.Policy()
//	policy.Once = []string{"trades/"}
//	receipt, err := vault.SetPolicy(ctx, policy, number)
func (v *Vault) SetPolicy(ctx context.Context, doc record.Policy, after uint64) (*Receipt, error) {
	return receiptOf(v.engine().SetPolicy(ctx, doc, after))
}

// Rotate gives the log and its cosigner new keys, and removes the old signing keys. Reading and writing continue.
// The new key signs the checkpoint over the record of the change, and all later ones. [View.ProveHandover] leads
// from an older key to it.
//
// A crash leaves the old keys in force if that record is not durable, and the new ones if it is. If other keys must
// sign too, the error is [ErrDenied]; use "graven authority".
func (v *Vault) Rotate(ctx context.Context) (*Receipt, error) {
	return receiptOf(v.engine().Rotate(ctx))
}

// ClosePermanently makes the vault refuse all new and changed data with [ErrDenied]. This cannot be undone. Reads, holds,
// shreds and changes of keys still work. successor is the verifier key of the log that continues the vault, or empty.
// Closing a closed vault writes nothing, and is [ErrConflict] if the successor differs.
func (v *Vault) ClosePermanently(ctx context.Context, successor string) (*retention.End, error) {
	return v.engine().ClosePermanently(ctx, successor)
}
