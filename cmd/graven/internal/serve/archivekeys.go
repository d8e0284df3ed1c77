package serve

import (
	"context"
	"path/filepath"
	"time"

	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/target"
	"graven/internal/copy/archive"
	"graven/internal/copy/keybackup"
	"graven/internal/copy/keybackup/recovery"
	"graven/internal/engine/store"
	"graven/internal/engine/vault"
	"graven/internal/format/notice"
)

// This file keeps a server from starting with backups that could not be restored.

var errNoRecoveryKey = cli.WithHint(cli.Usage("--archive requires a recovery key, without which the keys are not saved and the archive could not be restored"),
	"Add --recovery-key recovery.pub. Unless you have a recovery key, create one with: "+recovery.Keygen)

// keysInArchive reports whether the keys go into the archive's folder, as those of graven backup do.
func (o *archiveOptions) keysInArchive() bool { return o.dir != "" && o.keys.url == "" }

// checkKeys sets the place and the recovery keys for keysInArchive, and calls checkKeyPlace. It changes no file.
func (o *archiveOptions) checkKeys(ctx context.Context, s *store.Store, vaults archive.Store) (err error) {
	if !o.keysInArchive() {
		return o.checkKeyPlace(ctx, vaults)
	}
	if o.keys.recipients, err = keybackup.Choose(s, o.keys.recipients); err != nil {
		return cli.WithHint(err, "")
	}
	if len(o.keys.recipients.PublicKeys()) == 0 {
		return errNoRecoveryKey
	}
	o.keys.place = keybackup.InFolder(o.dir)
	return o.checkKeyPlace(ctx, vaults)
}

// checkKeyPlace refuses to lock a recovery key out, and to capture the archive of the store that this one was copied from.
// A server also starts while the place does not answer.
func (o *archiveOptions) checkKeyPlace(ctx context.Context, s archive.Store) error {
	if o.keys.place == nil {
		return nil
	}
	names, _ := s.Vaults(ctx) // the server reports these errors, and those of each vault
	patient, cancel := context.WithTimeout(ctx, 5*time.Second+time.Duration(len(names))*100*time.Millisecond)
	defer cancel()
	for _, name := range names {
		v, err := s.Vault(ctx, name)
		if err != nil {
			continue
		}
		if err := keybackup.CheckRecipients(patient, v, o.keys.place, o.keys.recipients); err != nil {
			return cli.WithHint(err, "")
		}
		if err := o.refuseTestCopy(patient, v); err != nil {
			return err
		}
		o.checked = v
	}
	return nil
}

// destination reports false if this process cannot tell who has written the archive.
func (o *archiveOptions) destination() (to keybackup.Destination, known bool) {
	switch {
	case o.clustered: // the nodes have several folders, and a recovery adopts the vault in place
		return to, false
	case o.bucket != nil:
		to = keybackup.ToBucket(o.bucket, o.place)
	case o.dir != "" && o.folder == nil:
		to = keybackup.ToFolder(o.dir)
	}
	to.Keys = o.keys.place
	return to, to.Name != ""
}

func (o *archiveOptions) refuseTestCopy(ctx context.Context, v *vault.Vault) error {
	keys, err := o.keys.place.String(), keybackup.CheckOwner(ctx, v, o.keys.place)
	switch to, known := o.destination(); {
	case err == nil && known:
		return target.TestCopyAdvice(to.Check(ctx, v), "--archive "+o.url, notice.Run("graven backup %s", cli.Quote(cli.OneLine(to.Name))))
	case o.keysInArchive():
		return target.TestCopyAdvice(err, "--archive "+o.url, notice.Run("graven backup %s", cli.Quote(cli.OneLine(filepath.Dir(keys)))))
	}
	return target.TestCopyAdvice(err, "--key-backup "+o.keys.url, notice.Run("graven keyring backup %s --recovery-key PUBLIC_KEY_FILE", cli.Quote(cli.OneLine(keys))))
}

// admit precedes the first round. The store then remembers the recovery keys of its archive, as after graven backup.
func (o *archiveOptions) admit(ctx context.Context, a *cli.App, served archive.Store) (err error) {
	defer func() {
		if to, known := o.destination(); err == nil && known && o.checked != nil {
			to.Claim(o.checked)
		}
	}()
	if !o.keysInArchive() || o.folder != nil {
		return o.checkKeyPlace(ctx, served)
	}
	return target.WithStoreNotes(ctx, a, func(s *store.Store) error {
		if err := o.checkKeys(ctx, s, served); err != nil {
			return err
		}
		_, _, err := keybackup.Remember(s, o.keys.recipients)
		return err
	})
}
