package restoring

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/format/errreason"
	"graven/internal/format/notice"
	"graven/internal/format/record/retention"
	"graven/internal/maintenance/retentionadmin"
)

// Drill is the state of a restore that only tests the backups.
type Drill struct {
	Store string // from [TempStore]
	// ReadKey returns the text of a key's file, or an error that matches [os.ErrNotExist].
	ReadKey func(ctx context.Context, file string) ([]byte, error)

	given []*givenKey
}

func (d *Drill) file(vault, name string) string { return filepath.Join(d.Store, "vaults", vault, name) }

// drillVault decrypts a vault's values, and tests its signing keys.
func (r *Run) drillVault(ctx context.Context, v *vault.Vault, f *Findings) (err error) {
	if f.Newest, err = v.View().Time(); err != nil {
		return err
	}
	f.Lines = append(f.Lines, notice.Of("the newest record is from "+f.Newest.UTC().Format(time.RFC3339)))
	var signingErr error
	if isMirror(v) {
		f.Lines = append(f.Lines, notice.Of("it is a mirror, which needs no keys"))
	} else {
		signingErr = r.testSigningKeys(ctx, v, f)
	}
	inv, err := retentionadmin.New(v).DecryptAll(ctx)
	if err != nil || inv.PseudonymKey == "" {
		return errors.Join(signingErr, err)
	}
	f.Inventory = inv
	switch {
	case inv.Locked.Cause != "":
		err = errreason.With(fmt.Errorf("%w: %s", retention.ErrNoKey, inv.Locked.Cause), errreason.Of(inv.Locked.Err)...)
	case isMirror(v) || r.LedgerOnly || !inv.Incomplete():
		f.Conclusion = append(f.Conclusion, "decrypted "+countValues(inv.Readable.Values))
	case r.Keys == nil && r.HasKeys:
		err = loss("it has encrypted classes, and the data keys in the backup are encrypted; give the private key with --recovery-key")
	case r.Keys == nil && errors.Is(signingErr, base.ErrPassphrase): // the passphrase decides the exit code
		f.Conclusion = append(f.Conclusion, "name the backup of the data keys with --key-backup")
	case r.Keys == nil:
		err = loss("it has encrypted classes, and a backup of the ledger holds no data keys; name their backup with --key-backup")
	default:
		err = loss("the key backup lacks data keys, so a restore would lose %s; back up the ledger and its keys again", countValues(inv.Missing.Values))
	}
	return errors.Join(signingErr, err)
}

// MissingLedgers returns a shortfall for each audited vault whose read ledger is not among the vaults of the backup.
func MissingLedgers(audited, inBackup []string) (shortfalls []string) {
	for _, name := range audited {
		if ledger := name + base.ReadsSuffix; !slices.Contains(inBackup, ledger) {
			shortfalls = append(shortfalls, fmt.Sprintf("the backup lacks the read ledger %s; if that has a backup of its own, name each with --vault", ledger))
		}
	}
	return shortfalls
}

// UnusedKeys returns a shortfall for each key of [Run.AddKey] that has fitted no vault.
func (d *Drill) UnusedKeys() (shortfalls []string) {
	for _, key := range d.given {
		if !key.fits {
			shortfalls = append(shortfalls, fmt.Sprintf("--key %s fits no vault that was tested; it is outdated, or belongs to another vault", key.file))
		}
	}
	return shortfalls
}
