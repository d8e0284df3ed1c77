package serve

import (
	"context"
	"errors"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/target"
	"graven/internal/copy/archive"
	"graven/internal/copy/keybackup"
	"graven/internal/copy/keybackup/recovery"
)

// keyBackupOptions are the flags for the continuous backup of keys.
type keyBackupOptions struct {
	url      string // empty: the keys go into the archive's folder, if there is one
	keyFiles []string

	// open sets these, or whoever has them ready.
	place      keybackup.Place
	recipients keybackup.Recipients

	refusal error // set by serve --check

	site func(context.Context) (keybackup.Site, error) // set in a tenant's worker, which must ask its supervisor
}

func (o *keyBackupOptions) addFlags(f *pflag.FlagSet) {
	f.StringVar(&o.url, "key-backup", "", "save the keyring and the signing keys continuously to a directory, or to s3://BUCKET/PREFIX without Object Lock; see graven manual backup")
	f.StringArrayVar(&o.keyFiles, "recovery-key", nil, "with --archive or --key-backup, file with the public recovery key to encrypt to; with --tenants, also a directory of files named after tenants; may be repeated")
}

// check compares the flags with each other. It opens nothing.
func (o *keyBackupOptions) check(f *pflag.FlagSet, archiveURL string) error {
	switch given := f.Changed("key-backup"); {
	case !given && archive.IsURL(archiveURL):
		return cli.WithHint(cli.Usage("an archive in a bucket holds no keys, so it could not be restored without --key-backup"),
			"Add --key-backup PLACE --recovery-key recovery.pub. Unless you have a recovery key, create one with: "+recovery.Keygen)
	case !given && archiveURL == "" && len(o.keyFiles) > 0:
		return cli.Usage("--recovery-key encrypts the saved keys, so it requires --archive or --key-backup")
	case given && o.url == "":
		return cli.Usage("--key-backup is empty; expected a directory or s3://BUCKET/PREFIX")
	case given && len(o.keyFiles) == 0:
		return cli.WithHint(cli.Usage("--key-backup requires --recovery-key FILE"), "Create one with: graven keygen --type recovery --out recovery.key >recovery.pub")
	}
	keys, err := archive.ParsePlace(o.url)
	ledger, other := archive.ParsePlace(archiveURL)
	if err == nil && other == nil && keys.Bucket == ledger.Bucket && (strings.HasPrefix(keys.Prefix, ledger.Prefix) || strings.HasPrefix(ledger.Prefix, keys.Prefix)) {
		return cli.Usage("--key-backup %v overlaps the archive %v; keep the keys apart, in a bucket without Object Lock or in a directory", keys, ledger)
	}
	return nil
}

// open reads the recovery keys, and refuses an unfit place. A place that does not answer is checked before every round.
func (o *keyBackupOptions) open() (err error) {
	if len(o.keyFiles) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	if o.recipients, err = target.RecoveryRecipients(ctx, o.keyFiles); err != nil || o.url == "" {
		return err
	}
	return o.openPlace(ctx)
}

func (o *keyBackupOptions) openPlace(ctx context.Context) (err error) {
	if o.place, err = target.KeyPlaceToWrite("--key-backup", o.url); err != nil {
		return err
	}
	if err := o.place.Check(ctx); errors.Is(err, keybackup.ErrUnfit) {
		return cli.Usage("--key-backup: %w", err)
	}
	return nil
}
