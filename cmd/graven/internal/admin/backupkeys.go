package admin

// This file adds the key backup to a backup in a folder, once the store knows its recovery key.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/target"
	s3archive "graven/internal/copy/archive"
	"graven/internal/copy/backup"
	"graven/internal/copy/keybackup"
	"graven/internal/engine/base"
	"graven/internal/engine/store"
	"graven/internal/format/notice"
	"graven/internal/format/record/retention"
	"graven/internal/lanes"
	"graven/internal/util/owner"
)

// keyFlags are the flags of backup that concern the recovery key.
type keyFlags struct {
	files                        []string
	forget, takeOver, ledgerOnly bool
}

// check refuses the flags where no keys can be saved.
func (f *keyFlags) check(where string) error {
	switch saves := len(f.files) > 0; {
	case saves && f.ledgerOnly:
		return cli.Usage("--ledger-only and --recovery-key cannot be used together")
	case f.takeOver && where == "-":
		return cli.Usage("--take-over has no effect on a stream, or on a bucket with --server")
	case (saves || f.forget) && (where == "-" || s3archive.IsURL(where)):
		return cli.WithHint(cli.Usage("--recovery-key and --forget-recovery-key require a directory as TARGET, because a later erasure could not remove keys from a stream or a locked bucket"),
			"Save the keys in a separate place with: ", notice.Run("graven keyring backup PLACE --recovery-key PUBLIC_KEY_FILE"))
	}
	return nil
}

// recipients returns the recovery keys that the local store is to know. It changes nothing.
func (f *keyFlags) recipients(ctx context.Context, a *cli.App) (to keybackup.Recipients, err error) {
	if len(f.files) > 0 {
		if to, err = target.RecoveryRecipients(ctx, f.files); err != nil {
			return to, err
		}
	}
	if f.forget {
		return to.Replacing(), nil
	}
	err = target.WithStoreNotes(ctx, a, func(s *store.Store) (err error) {
		if to, err = keybackup.Choose(s, to); errors.Is(err, keybackup.ErrDropsKey) {
			return cli.WithHint(err, "")
		} else if err != nil {
			return cli.WithHint(err, "Nothing was backed up. Give the store its key again with: ", notice.Run("graven backup DIR --recovery-key PUBLIC_KEY_FILE"))
		}
		return nil
	})
	return to, err
}

// remember applies the flags to the local store.
func (f *keyFlags) remember(ctx context.Context, a *cli.App) error {
	to, err := f.recipients(ctx, a)
	if err != nil {
		return err
	}
	return target.WithStoreNotes(ctx, a, func(s *store.Store) error { return target.RememberRecoveryKey(a, s, to) })
}

// keySaver saves the keys of each vault into a backup.
type keySaver struct {
	a        *cli.App
	options  base.Options
	place    keybackup.Place
	to       keybackup.Recipients
	takeOver bool
	existed  bool                  // the backup had keys before
	results  map[string]keyOutcome // by vault
}

type keyOutcome struct {
	keybackup.Saved
	size uint64 // of the ledger's backup
	err  error
}

// prepareFolder refuses a folder that the store must not write to, and sets b.keys if the keys are to be saved there.
func (b *backupRun) prepareFolder(ctx context.Context, source *storeSource, dir string) (err error) {
	var to keybackup.Recipients
	if !b.keyFlags.ledgerOnly {
		if to, err = b.keyFlags.recipients(ctx, b.a); err != nil {
			return err
		}
	}
	folder, existed := keybackup.InBackup(dir)
	if folder, err = filepath.Abs(folder); err != nil {
		return err
	}
	place, err := target.KeyPlace("the folder of the keys", folder)
	if err != nil {
		return err
	}
	k := &keySaver{
		a: b.a, options: target.ForReading(b.a, source.options), place: place, to: to,
		takeOver: b.keyFlags.takeOver, existed: existed, results: map[string]keyOutcome{},
	}
	if err := b.refuseTestCopy(ctx, source, keybackup.ToFolder(filepath.Dir(folder)), dir); err != nil {
		return err
	}
	if len(to.PublicKeys()) > 0 {
		b.keys, source.keys = k, k
	}
	if len(b.keyFlags.files) == 0 && !b.keyFlags.forget {
		return nil
	}
	return b.keyFlags.remember(ctx, b.a)
}

// backup copies a vault's ledger, then saves its keys, and only then completes the ledger's backup. A crash before that
// leaves the earlier ledger, which the newer keys cover too. If only the keys fail, the ledger is still completed.
func (k *keySaver) backup(ctx context.Context, s *store.Store, name, dir string, o backup.Options) (*backup.Report, error) {
	if err := owner.MkdirAll(dir, 0o755); err != nil {
		return nil, fmt.Errorf("%s: %w", dir, err)
	}
	return keybackup.BackUpLedger(ctx, s, name, dir, o, func(size uint64) (bool, error) {
		saved, err := k.save(ctx, name, size)
		k.results[name] = keyOutcome{saved, size, err}
		return err == nil && saved.HasSigningKeys(), ctx.Err()
	})
}

// save opens the vault again, because a server may have shredded keys while the ledger was copied.
func (k *keySaver) save(ctx context.Context, name string, size uint64) (_ keybackup.Saved, err error) {
	s, err := target.OpenWith(ctx, k.a, k.options)
	if err != nil {
		return keybackup.Saved{}, err
	}
	defer func() { err = errors.Join(err, s.Close()) }()
	v, err := s.Vault(ctx, name)
	if err != nil {
		return keybackup.Saved{}, err
	}
	if k.takeOver {
		v.Keyring().TakeOver(k.place.String())
	}
	return keybackup.SaveInBackup(ctx, v, k.place, k.to, size)
}

// reportKeys adds what became of a vault's keys to its result. It returns the new text, and why they are not all saved.
func (b *backupRun) reportKeys(name, text string, item map[string]any) (string, error) {
	result := b.keys.results[name]
	if result.DroppedRecoveryKey {
		b.vaultNote(name, notice.Of(keybackup.DroppedKeyNote))
	}
	if result.PutBack {
		b.a.Talk(`warning: vault %s: keys that another copy had shredded are in the backup again; if those erasures are meant for this vault, repeat them with "%s"`, name, notice.Run("graven shred"))
	} else if result.Repaired > 0 && b.keys.existed {
		b.vaultNote(name, notice.Of("files of the keys were missing or damaged in the backup, and were written again"))
	}
	if result.err != nil {
		err := fmt.Errorf("the ledger is saved, but its keys are not up to date in the backup: %w", result.err)
		item["ok"], item["error"] = false, err.Error()
		return strings.Replace(text, "ok: ", "incomplete: ", 1), b.keyAdvice(err)
	}
	item["keyBackup"] = result.Saved
	if b.info[name].Mirror && !lanes.IsCopy(name) {
		b.vaultNote(name, notice.Of("a mirror has no signing keys, and only the data keys that it was given; back up the keys at its source"))
	}
	signing := "no signing keys"
	for i, key := range result.SigningKeys {
		if key.State != keybackup.KeySaved {
			b.vaultNote(name, notice.Of(keybackup.DescribeKeys(result.SigningKeys)[i]))
		} else if i == 0 {
			signing = "the signing keys"
		}
	}
	return fmt.Sprintf("%s\n  keys: %s and %s of data keys, encrypted to the recovery key", text, signing, cli.CountOf(result.Files, "file")), nil
}

// finishReplacement drops an earlier recovery key from the vaults that have waited for the others.
func (b *backupRun) finishReplacement(ctx context.Context) {
	for _, name := range b.names {
		first := b.keys.results[name]
		if !first.Waiting {
			continue
		}
		switch saved, err := b.keys.save(ctx, name, first.size); {
		case err != nil:
			b.fail(name, b.keyAdvice(err))
		case saved.Waiting:
			b.fail(name, cli.WithHint(keybackup.Unfinished(b.keys.place), ""))
		case saved.DroppedRecoveryKey:
			b.vaultNote(name, notice.Of(keybackup.DroppedKeyNote))
		}
	}
}

func (b *backupRun) keyAdvice(err error) error {
	switch {
	case errors.Is(err, base.ErrFull):
		return backupAdvice(err, nil)
	case errors.Is(err, base.ErrPassphrase):
		return cli.WithHint(err, "New keys must be read before they can be encrypted to the recovery key. Repeat the backup with --passphrase-file FILE.")
	case errors.Is(err, base.ErrConflict), errors.Is(err, base.ErrReadOnly), errors.Is(err, keybackup.ErrRotated):
		return cli.WithHint(err, "") // the message says what to do
	}
	return cli.WithHint(err, notice.Of(b.a.Hint(err), "\nA restore may not read the newest encrypted values until this backup has been repeated without an error.").Map(strings.TrimSpace))
}

// requireKeys is reportKeys for a backup that saves no keys. [backupRun.missingKeys] has the error for all vaults.
func (b *backupRun) requireKeys(ctx context.Context, name string, r *backup.Report, text string, item map[string]any) (string, error) {
	kinds, err := b.source.unsavedKeys(ctx, name, r.Keys, b.verify || r.Before == 0)
	if err != nil {
		err = fmt.Errorf("the ledger is saved, but it is unknown whether its keys are: %w", err)
		item["error"] = err.Error()
	} else if kinds == "" {
		return text, nil
	} else {
		if b.unsaved != "" && b.unsaved != kinds {
			b.unsaved = keybackup.NameKeys(true, true)
		}
		b.keyless, b.unsaved = append(b.keyless, name), cmp.Or(b.unsaved, kinds)
		item["error"] = "the ledger is saved, but no backup has its " + kinds
	}
	item["ok"] = false
	return strings.Replace(text, "ok: ", "incomplete: ", 1), err
}

// missingKeys is the error of a backup whose keys are saved nowhere.
func (b *backupRun) missingKeys(ctx context.Context, where string) error {
	if len(b.keyless) == 0 {
		return nil
	}
	advice := notice.Of(target.NewRecoveryKey(cli.Quote(cli.OneLine(where))))
	switch store, _ := b.source.(*storeSource); {
	case store == nil:
		advice = notice.Of(cli.SaveKeysOnServer)
	case len(store.lacking) > 0:
		place := cli.OneLine(slices.Min(store.lacking))
		advice = notice.Sprintf("The key backup %s is behind, damaged or not mounted. Once it is mounted, repair it with: %s", place, notice.Run("graven keyring backup %s", cli.Quote(place)))
	case where == "-" || b.archive != nil:
		advice = notice.Of("No erasure could reach keys in a stream or a locked bucket, so first back up to a folder. ", target.SaveKeysAdvice(ctx, b.a))
	}
	return cli.WithHint(keysError(fmt.Sprintf("the ledger is saved, but no backup has the %s of vault %s, so a restore would be incomplete", b.unsaved, strings.Join(b.keyless, ", "))),
		advice, "\nIf you want only the ledger, pass --ledger-only.")
}

// keysError matches [retention.ErrNoKey] without its text, which is about a single data key.
type keysError string

func (e keysError) Error() string { return string(e) }
func (keysError) Unwrap() error   { return retention.ErrNoKey }
