package serve

import (
	"context"
	"errors"
	"fmt"
	"time"

	"graven"
	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/target"
	"graven/internal/service/archive"
	"graven/internal/service/keybackup"
	"graven/internal/service/keybackup/recovery"
)

// This file keeps a server from starting with backups that could not be restored.

var errNoRecoveryKey = cli.WithHint(cli.Usage("--archive requires a recovery key, without which the keys are not saved and the archive could not be restored"),
	"Add --recovery-key recovery.pub. Unless you have a recovery key, create one with: "+recovery.Keygen)

// keysInArchive reports whether the keys go into the archive's folder, as those of graven backup do.
func (o *archiveOptions) keysInArchive() bool { return o.dir != "" && o.keys.url == "" }

// checkKeys sets the place and the recovery keys for keysInArchive, and calls checkKeyPlace. It changes no file.
func (o *archiveOptions) checkKeys(ctx context.Context, s *graven.Store, vaults archive.Store) (err error) {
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
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	names, _ := s.Vaults(ctx) // the server reports these errors, and those of each vault
	for _, name := range names {
		v, err := s.Vault(ctx, name)
		if err != nil || ctx.Err() != nil {
			continue
		}
		if err := keybackup.CheckRecipients(ctx, v, o.keys.place, o.keys.recipients); err != nil {
			return cli.WithHint(err, "")
		}
		if err := keybackup.CheckSuccessor(ctx, v, o.keys.place, 0); o.url != "" && errors.Is(err, keybackup.ErrTestCopy) {
			return cli.WithHint(fmt.Errorf("--archive %s: %w", o.url, err),
				"A test copy needs an archive and a key backup of its own. If this is the store in service, see \"Who may write\" in: graven manual key-backup")
		}
	}
	return nil
}

// admit precedes the first round. The store then remembers the recovery keys of its archive, as after graven backup.
func (o *archiveOptions) admit(ctx context.Context, a *cli.App, served archive.Store) error {
	if !o.keysInArchive() || o.folder != nil {
		return o.checkKeyPlace(ctx, served)
	}
	return target.WithStoreNotes(ctx, a, func(s *graven.Store) error {
		if err := o.checkKeys(ctx, s, served); err != nil {
			return err
		}
		_, _, err := keybackup.Remember(s, o.keys.recipients)
		return err
	})
}
