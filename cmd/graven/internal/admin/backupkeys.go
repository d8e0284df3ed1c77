package admin

// This file adds the key backup to a backup in a folder, once the store knows its recovery key.

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strings"

	"graven"
	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/target"
	"graven/internal/fsx/owner"
	s3archive "graven/internal/service/archive"
	"graven/internal/service/backupset"
	"graven/internal/service/keybackup"
	"graven/internal/service/keybackup/recovery"
	"graven/internal/service/lanes"
	"graven/record/retention"
)

// keyFlags are the flags of backup that concern the recovery key.
type keyFlags struct {
	files            []string
	forget, takeOver bool
}

// check refuses the flags where no keys can be saved.
func (f *keyFlags) check(a *cli.App, where string) error {
	flag := "--take-over"
	if len(f.files) > 0 {
		flag = "--recovery-key"
	}
	switch saves := len(f.files) > 0 || f.takeOver; {
	case f.forget && saves:
		return cli.Usage("--forget-recovery-key and %s cannot be used together", flag)
	case f.forget && a.Conf.Server != "":
		return cli.Usage("--forget-recovery-key changes a store on this machine, so it cannot be used with --server")
	case !saves:
	case a.Conf.Server != "":
		return cli.WithHint(cli.Usage("%s cannot be used with --server, because a server never sends its keys", flag), onServersMachine)
	case where == "-" || s3archive.IsURL(where):
		return cli.WithHint(cli.Usage("%s requires a directory as TARGET, because a later erasure could not remove keys from a stream or a locked bucket", flag),
			"Save the ledger and its keys with: graven backup DIR --recovery-key PUBLIC_KEY_FILE")
	}
	return nil
}

const onServersMachine = "To save them, back up on the server's machine with --store, or start the server with --key-backup. See \"graven manual backup\"."

// recipients applies the flags to the local store, and returns the recovery keys that it knows then.
func (f *keyFlags) recipients(ctx context.Context, a *cli.App) (to keybackup.Recipients, err error) {
	if len(f.files) > 0 {
		if to, err = target.RecoveryRecipients(ctx, f.files); err != nil {
			return to, err
		}
	}
	err = target.WithStoreNotes(ctx, a, func(s *graven.Store) (err error) {
		if len(f.files) > 0 || f.forget {
			return target.RememberRecoveryKey(a, s, to)
		}
		if to, err = keybackup.Known(s); err != nil {
			return cli.WithHint(err, "Nothing was backed up. Give the store its key again with: graven backup DIR --recovery-key PUBLIC_KEY_FILE")
		}
		return nil
	})
	return to, err
}

// keySaver saves the keys of each vault into a backup.
type keySaver struct {
	a        *cli.App
	options  graven.Options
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

// prepareKeys sets b.keys if the store knows a recovery key.
func (b *backupRun) prepareKeys(ctx context.Context, source *storeSource, dir string) error {
	to, err := b.keyFlags.recipients(ctx, b.a)
	if err != nil {
		return err
	}
	if len(to.PublicKeys()) == 0 {
		if b.keyFlags.takeOver {
			return cli.WithHint(cli.Usage("--take-over is about the keys in a backup, but the store knows no recovery key"),
				"Give the public key too: graven backup "+cli.Quote(cli.OneLine(dir))+" --take-over --recovery-key PUBLIC_KEY_FILE")
		}
		return nil
	}
	folder, existed := keybackup.InBackup(dir)
	place, err := target.KeyPlace("the folder of the keys", folder)
	b.keys = &keySaver{
		a: b.a, options: target.ForReading(b.a, source.options), place: place, to: to,
		takeOver: b.keyFlags.takeOver, existed: existed, results: map[string]keyOutcome{},
	}
	source.keys = b.keys
	return err
}

// backup copies a vault's ledger, then saves its keys, and only then completes the ledger's backup. A crash before that
// leaves the earlier ledger, which the newer keys cover too. If only the keys fail, the ledger is still completed.
func (k *keySaver) backup(ctx context.Context, s *graven.Store, name, dir string, o graven.BackupOptions) (*graven.BackupReport, error) {
	if err := owner.MkdirAll(dir, 0o755); err != nil {
		return nil, fmt.Errorf("%s: %w", dir, err)
	}
	return keybackup.BackUpLedger(ctx, s, name, dir, o, func(size uint64) error {
		saved, err := k.save(ctx, name, size)
		k.results[name] = keyOutcome{saved, size, err}
		return ctx.Err()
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
		b.a.Talk("warning: vault %s: %s", name, keybackup.DroppedKeyWarning)
	}
	if result.PutBack {
		b.a.Talk(`warning: vault %s: keys that another copy had shredded are in the backup again; if those erasures are meant for this vault, repeat them with "graven shred"`, name)
	} else if result.Repaired > 0 && b.keys.existed {
		b.vaultNote(name, "files of the keys were missing or damaged in the backup, and were written again")
	}
	if result.err != nil {
		err := fmt.Errorf("the ledger is saved, but its keys are not up to date in the backup: %w", result.err)
		item["ok"], item["error"] = false, err.Error()
		return strings.Replace(text, "ok: ", "incomplete: ", 1), b.keyAdvice(err)
	}
	item["keyBackup"] = result.Saved
	if b.info[name].Mirror && !lanes.IsCopy(name) {
		b.vaultNote(name, "a mirror has no signing keys, and only the data keys that it was given; back up the keys at its source")
	}
	signing := "no signing keys"
	for i, key := range result.SigningKeys {
		if key.State != keybackup.KeySaved {
			b.vaultNote(name, keybackup.DescribeKeys(result.SigningKeys)[i])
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
			b.a.Talk("warning: vault %s: %s", name, cli.OneLine(recovery.UnfinishedWarning(b.keys.place.String())))
		case saved.DroppedRecoveryKey:
			b.a.Talk("warning: vault %s: %s", name, keybackup.DroppedKeyWarning)
		}
	}
}

func (b *backupRun) keyAdvice(err error) error {
	switch {
	case errors.Is(err, graven.ErrFull):
		return backupAdvice(err, nil)
	case errors.Is(err, graven.ErrPassphrase):
		return cli.WithHint(err, "New keys must be read before they can be encrypted to the recovery key. Repeat the backup with --passphrase-file FILE.")
	case errors.Is(err, graven.ErrConflict), errors.Is(err, graven.ErrReadOnly), errors.Is(err, keybackup.ErrRotated):
		return cli.WithHint(err, "") // the message says what to do
	}
	return cli.WithHint(err, strings.TrimSpace(b.a.Hint(err)+"\nA restore may not read the newest encrypted values until this backup has been repeated without an error."))
}

// noteRemovals tells the key backup of the listed vaults that were removed.
func (k *keySaver) noteRemovals(ctx context.Context, tombstone backupset.Tombstones) backupset.Tombstones {
	return func(name string) (*retention.End, error) {
		end, err := tombstone(name)
		if err == nil && end != nil {
			err = keybackup.NoteRemoval(ctx, k.place, end)
		}
		return end, err
	}
}

// noteMissingKeys says that a backup has no keys that erasure can reach, and how to save them.
func (b *backupRun) noteMissingKeys(ctx context.Context, where, which string) {
	inFolder := where != "-" && b.archive == nil
	why, advice := "", target.NewRecoveryKey(cli.Quote(cli.OneLine(where)))
	switch {
	case b.a.Conf.Server != "":
		why, advice = ", because a server never sends them", onServersMachine
	case !inFolder:
		why, advice = ", because an erasure could not reach them there", "Also back up to a folder. "+target.SaveKeysAdvice(ctx, b.a)
	}
	b.a.Talk("The data keys and the signing keys%s are not in this backup%s. Without them, a restored vault cannot be written, "+
		"and its encrypted values cannot be read.\n%s", which, why, advice)
}

// warnOfOldKeys warns of keys in a folder that this backup has not updated.
func (b *backupRun) warnOfOldKeys(where string) {
	if folder, found := keybackup.InBackup(where); found && b.keys == nil {
		b.a.Talk("warning: the keys in %s were not updated, so they may lack new keys and still have shredded ones", cli.OneLine(folder))
	}
}

// warnOfArchiveName is for a new TARGET that is named like a file.
func warnOfArchiveName(a *cli.App, where string) {
	for _, suffix := range []string{".tar.zst", ".zst", ".tar", ".tar.gz", ".tgz", ".zip"} {
		if stem, is := strings.CutSuffix(filepath.Clean(where), suffix); is && !cli.IsDirectory(where) {
			a.Talk("warning: %s will be a folder, not an archive. For a single file, which has no keys, remove the folder and run: graven backup - >%s",
				cli.OneLine(where), cli.Quote(cli.OneLine(stem+".tar.zst")))
			return
		}
	}
}
