package target

// This file tells a store its recovery key, to which "graven backup" encrypts the keys that it saves.

import (
	"context"
	"errors"
	"strings"

	"graven/cmd/graven/internal/cli"
	"graven/internal/copy/keybackup"
	"graven/internal/copy/keybackup/recovery"
	"graven/internal/engine/base"
	"graven/internal/engine/store"
	"graven/internal/format/notice"
)

// WithStoreNotes calls fn with the local store, which may be in use. fn must open no vault.
func WithStoreNotes(ctx context.Context, a *cli.App, fn func(*store.Store) error) error {
	s, err := OpenWith(ctx, a, base.Options{ReadOnly: true})
	if err != nil {
		return err
	}
	return errors.Join(fn(s), s.Close())
}

// RememberRecoveryKey makes a store know recovery keys, or none, and says what has changed.
func RememberRecoveryKey(a *cli.App, s *store.Store, to keybackup.Recipients) error {
	dropped, changed, err := keybackup.Remember(s, to)
	switch forgets := len(to.PublicKeys()) == 0; {
	case err != nil:
	case forgets && changed:
		a.Talk("The store has forgotten its recovery key, so graven backup requires a new one, or --ledger-only. The keys in earlier backups stay there.")
	case forgets:
		a.Talk("The store knows no recovery key; nothing was changed.")
	case len(dropped) > 0:
		a.Talk("The store's recovery key is replaced. It no longer encrypts to %s. Keep that private key: each backup folder needs it until "+
			"a backup of all vaults to that folder has succeeded.", strings.Join(dropped, ", "))
	case changed:
		a.Talk(knowsRecoveryKey)
	}
	return err
}

// RecallRecoveryKey gives a restored store the recovery key of its backup, unless the store knows one.
func RecallRecoveryKey(ctx context.Context, a *cli.App, s *store.Store, place keybackup.Place, ids keybackup.Identities, vaults []keybackup.Vault) error {
	recalled, err := keybackup.Recall(ctx, s, place, ids, vaults)
	if recalled {
		a.Talk(knowsRecoveryKey)
	}
	return err
}

const knowsRecoveryKey = "The store knows its recovery key. Each backup to a folder also saves the store's keys, encrypted to it."

// NewRecoveryKey is the advice for a store that knows no recovery key. dir is quoted, or a placeholder.
func NewRecoveryKey(dir string) notice.Notice {
	return notice.Of("Unless you have a recovery key, create one with: "+recovery.Keygen+"\n"+
		"Then save the ledger and its keys with: ", notice.Run("graven backup %s --recovery-key recovery.pub", dir))
}

// SaveKeysAdvice says how the next backup gets the keys of the store or the server.
func SaveKeysAdvice(ctx context.Context, a *cli.App) notice.Notice {
	if a.Conf.Server != "" {
		return notice.Of("A server with --key-backup saves them by itself. Otherwise back up on the server's machine, as \"graven manual backup\" describes.")
	}
	var known []string
	_ = WithStoreNotes(ctx, a, func(s *store.Store) (err error) { // the advice for an unknown key also replaces a damaged note
		known, err = recovery.PublicKeys(s)
		return err
	})
	if len(known) == 0 {
		return NewRecoveryKey("DIR")
	}
	return notice.Of("Save the ledger and its keys with: ", notice.Run("graven backup DIR"))
}
