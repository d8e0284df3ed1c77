package graven

import (
	"context"
	"errors"
	"time"

	"graven/internal/engine/ledger"
	"graven/internal/engine/vault"
	"graven/internal/format/record"
	"graven/internal/format/record/encryption"
	"graven/internal/format/record/retention"
	"graven/internal/format/retain"
	"graven/internal/maintenance/disposal"
	"graven/internal/maintenance/retentionadmin"
)

// FeatureRetention is the policy feature for retention classes, legal holds and encryption. Programs that do not know
// it open the vault read-only.
//
// The vault adds the feature, and each new class, to its policy if its own key is enough to sign one. Otherwise add them
// to [record.Policy] with [Vault.ProposePolicy] first.
const FeatureRetention = retain.Feature

// FeatureLocks extends [FeatureRetention] with the locks and holds of single versions, and with the encrypted metadata of
// S3 objects. The vault adds it in the same way, with the first transaction that needs it.
const FeatureLocks = retain.LocksFeature

// Retention administers a vault's retention classes, legal holds and erasure. It implements [retention.Manager], which
// documents the methods. A refusal is [ErrDenied].
type Retention retentionadmin.Admin

var _ retention.Manager = (*Retention)(nil)

// Retention returns the administration of the vault's retention.
func (v *Vault) Retention() *Retention { return (*Retention)(retentionadmin.New(v.engine())) }

func (r *Retention) engine() *retentionadmin.Admin { return (*retentionadmin.Admin)(r) }

func publicResult[T any](result T, err error) (T, error) { return result, public(err) }

// Overview returns the classes, and the state of the clock and the keyring.
func (r *Retention) Overview(ctx context.Context) (*retention.Overview, error) {
	return r.engine().Overview(ctx)
}

// SetClass creates a class or replaces its rules. Transactions name it in [Tx.Class].
func (r *Retention) SetClass(ctx context.Context, c retention.Class, by retention.Change) (uint64, error) {
	return publicResult(r.engine().SetClass(ctx, c, by))
}

// Show explains how long the versions of a key are kept.
func (r *Retention) Show(ctx context.Context, key []byte) ([]retention.Version, error) {
	return r.engine().Show(ctx, key)
}

// ShowPage is [Retention.Show] for the newest limit versions that were written before a record. 0 sets no bound on either.
func (r *Retention) ShowPage(ctx context.Context, key []byte, before, limit uint64) ([]retention.Version, error) {
	return r.engine().ShowPage(ctx, key, before, limit)
}

// Explain is [Retention.Show] for one live version, with the rules of the view w. It also returns the time against which
// periods are compared. In a vault without retention it reads nothing, and sets only the version's Seq and N.
func (r *Retention) Explain(w *View, e Entry) (v retention.Version, now time.Time, err error) {
	v, now, err = r.engine().Explain(w.engine(), e.engine())
	return v, now, public(err)
}

// Extend keeps the values of a scope at least until a time.
func (r *Retention) Extend(ctx context.Context, s retention.Scope, until time.Time, by retention.Change) (uint64, error) {
	return publicResult(r.engine().Extend(ctx, s, until, by))
}

// Event starts the periods that wait for an event, for the values of a scope.
func (r *Retention) Event(ctx context.Context, s retention.Scope, by retention.Change) (uint64, error) {
	return publicResult(r.engine().Event(ctx, s, by))
}

// Reopen makes the values of a scope that were written since its last event, and those that follow, wait for the next
// event. The first reopening switches [FeatureRecords] on.
func (r *Retention) Reopen(ctx context.Context, s retention.Scope, by retention.Change) (uint64, error) {
	return publicResult(r.engine().Reopen(ctx, s, by))
}

var _ retention.Reopener = (*Retention)(nil)

// PlaceHold keeps the values of a scope until the matter is released.
func (r *Retention) PlaceHold(ctx context.Context, matter string, s retention.Scope, by retention.Change) (uint64, error) {
	return publicResult(r.engine().PlaceHold(ctx, matter, s, by))
}

// ReleaseHold ends a matter's hold on one scope, or on all its scopes if s is nil.
func (r *Retention) ReleaseHold(ctx context.Context, matter string, s *retention.Scope, by retention.Change) (uint64, error) {
	return publicResult(r.engine().ReleaseHold(ctx, matter, s, by))
}

// Holds lists the holds that were in force after a record, or now if at is 0. To prove the list, use [View.ProveList]
// with [retention.HoldPrefix] in [record.SpaceSystem].
func (r *Retention) Holds(ctx context.Context, at uint64) ([]retention.Hold, error) {
	return r.engine().Holds(ctx, at)
}

// Shred destroys the data keys of a data subject, or those that have expired. When it returns, their values are
// [ErrErased]. The report says where copies of the keys may remain.
func (r *Retention) Shred(ctx context.Context, request retention.ShredRequest) (*retention.Report, error) {
	return publicResult(r.engine().Shred(ctx, request, nil))
}

// ShredWith is [Retention.Shred], and lets add put further ops into each transaction that shreds, such as the deletion
// of rows. w is the view on which the shred was planned. After a conflict it plans again, and calls add again.
func (r *Retention) ShredWith(ctx context.Context, request retention.ShredRequest, add func(w *View, tx *Tx, keys []encryption.KeyID) error) (*retention.Report, error) {
	return publicResult(r.engine().Shred(ctx, request, func(w *ledger.View, tx *vault.Tx, keys []encryption.KeyID) error {
		outer := &Tx{ops: *tx}
		err := add((*View)(w), outer, keys)
		*tx = outer.ops
		return err
	}))
}

// Dispose shreds what has expired, and frees the disk space of the blocks that hold only shredded, expired or pruned values.
// Reading such a value gives [ErrErased], and all proofs stay valid. The report says which blocks stay, and why.
// With [retention.DisposeRequest.Versions] it destroys only those, and switches [FeatureRecords] on.
func (r *Retention) Dispose(ctx context.Context, request retention.DisposeRequest) (*retention.DisposeReport, error) {
	return r.DisposeWith(ctx, request, r.Shred)
}

// DisposeWith is [Retention.Dispose] with another way to shred what has expired, such as one that also deletes rows.
func (r *Retention) DisposeWith(ctx context.Context, request retention.DisposeRequest, shred func(context.Context, retention.ShredRequest) (*retention.Report, error)) (*retention.DisposeReport, error) {
	if len(request.Versions) > 0 {
		return publicResult(disposal.Destroy(ctx, r.engine().Vault(), request))
	}
	shredded, err := shred(ctx, retention.ShredRequest{Expired: true, Class: request.Class, DryRun: request.DryRun, Change: request.Change})
	if err != nil && !errors.Is(err, retentionadmin.ErrKeysRemain) { // the disposal may free the space that the keyring needs
		return nil, err
	}
	report, failure := disposal.Run(ctx, r.engine().Vault(), request, shredded)
	return report, errors.Join(err, public(failure))
}

var _ retention.Disposer = (*Retention)(nil)

// ConfirmClock records that the host's clock is right. After a jump of the clock, or a pause across a restart of the
// machine, no period ends until then. After a leap of 90 days or more, writes fail with [ErrClock] until then.
func (r *Retention) ConfirmClock(ctx context.Context, by retention.Change) (uint64, error) {
	return publicResult(r.engine().ConfirmClock(ctx, by))
}

// CompareClock calls [Retention.ConfirmClock] if the host's clock is in doubt, and agrees with a time stamp that an
// authority has just given. Package [graven/internal/oversight/timestamps] does that for every stamp.
func (r *Retention) CompareClock(ctx context.Context, stamped time.Time, authority string) error {
	return public(r.engine().CompareClock(ctx, stamped, authority))
}

// Lock sets the lock of a version, see [retention.VersionScope], or removes it if l is zero. The same transaction may
// write that version, and must have the default class. Until a lock ends, weakening it is [ErrRetained], except in
// governance mode with [Tx.Override]. The first lock switches [FeatureLocks] on.
func (t *Tx) Lock(version retention.Scope, l retention.Lock) error {
	return retentionadmin.Lock(&t.ops, version, l)
}

// Hold places a legal hold of the matter [retention.ObjectLockMatter] on a version, as [Tx.Lock] sets a lock, or releases
// it. A transaction can release one such hold.
func (t *Tx) Hold(version retention.Scope, on bool) error {
	return retentionadmin.Hold(&t.ops, version, on)
}

// Override lets the transaction weaken locks in governance mode, and records the reason. Call it at most once.
func (t *Tx) Override(reason string) error { return retentionadmin.Override(&t.ops, reason) }

// FeaturePrune extends [FeatureWriteOff] with pruning. The first class or prefix that prunes switches it on.
const FeaturePrune = retain.PruneFeature

// FeatureRecords extends [FeaturePrune] with the destruction of single versions, with reopenings, and with
// [retention.Class.FromOwnDate] and [retention.Class.FreeExpired]. The first use of any of them switches it on.
const FeatureRecords = retain.RecordsFeature

// SetPruneRules replaces the rules that prune the keys with some prefixes; see [retention.Overview]. The transaction must
// have the default class. If shreds require an approval, so does a rule that prunes sooner.
func (t *Tx) SetPruneRules(rules []retention.PruneRule) error {
	return retentionadmin.SetPruneRules(&t.ops, rules)
}

// RequireRules makes the transaction depend on all that can keep some versions: classes, extensions, holds and locks. If
// one was written after the record since, the error is a [*ConflictError]. The transaction cannot have encrypted values.
// Afterwards the key space of [Tx.In] is that of users.
func (t *Tx) RequireRules(since uint64, versions ...retention.Scope) {
	retentionadmin.RequireRules(&t.ops, since, versions)
}

// Keyring holds the data keys of a vault on this machine. It is not part of the ledger, so backups and mirrors of the
// ledger lack it. Losing it loses the encrypted values.
type Keyring vault.Vault

// Keyring returns the vault's keyring, which is created with its first encrypted class.
func (v *Vault) Keyring() *Keyring { return (*Keyring)(v) }

func (k *Keyring) engine() (*ledger.DataKeys, time.Time) {
	l := (*vault.Vault)(k).Ledger()
	return l.DataKeys, l.Host.Now()
}

// Describe counts the files of the keyring and lists its backups.
func (k *Keyring) Describe() (retention.Keyring, error) {
	keys, _ := k.engine()
	return keys.Describe()
}

// Restore reads a copy of a keyring that uses no recovery key. It adds the files that the keyring lacks, or that are damaged
// in it, and returns their number. Keys that the ledger has shredded are left out. It also works on a restored vault and on
// a mirror. No other process may be writing the vault. [Vault.Warnings] names shred marks of the backup that were refused.
func (k *Keyring) Restore(ctx context.Context, from Disk, name string) (added int, err error) {
	keys, now := k.engine()
	return keys.Restore(ctx, from, name, now)
}

// TakeOver makes this copy of the vault the owner of the backup with that name, at the next backup to it. Other copies are
// then refused with [ErrConflict]. Until then, a vault that was restored or copied can add keys to the backup of its
// original, but none of its shreds reaches it. Never call it on a test copy.
func (k *Keyring) TakeOver(name string) {
	keys, _ := k.engine()
	keys.TakeOver(name)
}

// ForgetBackup records that a backup was destroyed, so that erasure reports no longer list it as pending.
func (k *Keyring) ForgetBackup(name string) error {
	keys, _ := k.engine()
	return keys.ForgetBackup(name)
}

// Rotate wraps all data keys under a new master key. From then on external protects it, as [Options.MasterKey] does;
// if that is nil, [Options.SealKey] does. Old disk sectors and old backups of the keyring become unreadable once what
// protected the old master key is destroyed.
func (k *Keyring) Rotate(external func(vault record.VaultID) ([32]byte, error)) error {
	if err := (*vault.Vault)(k).Writable(); err != nil {
		return err
	}
	return k.RotateOffline(external)
}

// RotateOffline is [Keyring.Rotate] for a vault that was opened for reading, such as a mirror or that of a stopped
// cluster node. The caller must keep all other writers out, for example by opening the store for writing first.
func (k *Keyring) RotateOffline(external func(vault record.VaultID) ([32]byte, error)) error {
	keys, _ := k.engine()
	if err := keys.FinishShreds(); err != nil {
		return err
	}
	return keys.Rotate(external)
}

// Pseudonym returns the keyed hash that stands for a data subject in the ledger. It writes nothing. The error is
// [ErrNotFound] if the vault has no encrypted class.
func (k *Keyring) Pseudonym(subject string) (string, error) {
	keys, _ := k.engine()
	return publicResult(keys.Pseudonym(subject))
}
