package graven

import (
	"context"
	"fmt"

	"graven/internal/engine/ledger"
	"graven/internal/engine/vault"
	"graven/internal/format/record"
	"graven/internal/format/record/retention"
	"graven/internal/library"
	"graven/internal/maintenance/disposal"
)

// Retention administers retention classes, legal holds and erasure. The client of a server has the same type. Its methods
// are those of [retention.Manager], [retention.Binder] and [retention.Disposer]. A refusal is [ErrDenied].
type Retention = library.Retention

// Retention returns the administration of the vault's retention.
//
// If the vault has SQL tables, then SetClass, Bind, Shred and Dispose may have to change their rows, which this package
// cannot do. They are refused with [ErrUnsupported]; use the functions of package [graven/sql] instead.
func (v *Vault) Retention() *Retention {
	return library.RetentionOf(withoutTables{disposal.RetentionOf(v.engine())})
}

// withoutTables refuses the changes that would leave the rows of tables behind.
type withoutTables struct{ *disposal.Retention }

func (r withoutTables) refuse(call string) error {
	v := r.Vault()
	keys, err := v.View().In(record.SpaceSQL).Estimate(ledger.Query{})
	if err == nil && keys > 0 {
		err = fmt.Errorf("vault %q: %w: it has SQL tables, whose rows may have to change too; call %s of package graven/sql", v.Name(), ErrUnsupported, call)
	}
	return err
}

func (r withoutTables) SetClass(ctx context.Context, c retention.Class, by retention.Change) (uint64, error) {
	if err := r.refuse("SetClass"); err != nil {
		return 0, err
	}
	return r.Retention.SetClass(ctx, c, by)
}

func (r withoutTables) Bind(ctx context.Context, b retention.Binding, by retention.Change) (uint64, error) {
	if err := r.refuse("Bind"); err != nil {
		return 0, err
	}
	return r.Retention.Bind(ctx, b, by)
}

func (r withoutTables) Shred(ctx context.Context, request retention.ShredRequest) (*retention.Report, error) {
	if err := r.refuse("Shred"); err != nil {
		return nil, err
	}
	return r.Retention.Shred(ctx, request)
}

func (r withoutTables) Dispose(ctx context.Context, request retention.DisposeRequest) (*retention.DisposeReport, error) {
	if err := r.refuse("Dispose"); err != nil {
		return nil, err
	}
	return r.Retention.Dispose(ctx, request)
}

// Keyring holds the data keys of a vault on this machine. It is not part of the ledger, so backups and mirrors of the
// ledger lack it. Losing it loses the encrypted values.
type Keyring vault.Keyring

// Keyring returns the vault's keyring, which is created with its first encrypted class.
func (v *Vault) Keyring() *Keyring { return (*Keyring)(v.engine().Keyring()) }

// Describe counts the files of the keyring and lists its backups.
func (k *Keyring) Describe() (retention.Keyring, error) { return (*vault.Keyring)(k).Describe() }

// Rotate wraps all data keys under a new master key. From then on external protects it, as [Options.MasterKey] does;
// if that is nil, [Options.SealKey] does. Old disk sectors and old backups of the keyring become unreadable once what
// protected the old master key is destroyed.
func (k *Keyring) Rotate(external func(vault record.VaultID) ([32]byte, error)) error {
	return (*vault.Keyring)(k).Rotate(external)
}
