package main

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/spf13/cobra"

	"graven"
	"graven/local"
	"graven/proof"
)

func (a *app) backupCommand() *cobra.Command {
	var keys bool
	cmd := &cobra.Command{
		Use:   "backup TARGET [--with-keys]",
		Short: "Back up a vault, verifying the data as it is copied",
		Long: "Back up a vault, as of its published checkpoint, to the directory TARGET. The vault can stay in use\n" +
			"during the backup.\n\n" +
			"If TARGET already holds a backup, only new data is written, and the earlier backup stays valid until\n" +
			"the new one is complete. TARGET has the layout of a vault directory, plus a manifest, backup.txt,\n" +
			"that you can check with sha256sum -c. If TARGET is -, a full backup is written to standard output as\n" +
			"a .tar.zst archive.\n\n" +
			"Every log line, root hash, block and value is verified as it is copied. If any is damaged, the\n" +
			"backup stops and reports the damage, and the earlier backup stays valid.\n\n" +
			"The signing keys are included only with --with-keys, because anyone who has them can sign as this\n" +
			"log.",
		Example: "  graven backup /mnt/backup/ledger\n  (cd /mnt/backup/ledger && sha256sum -c backup.txt)\n  graven backup - | ssh elsewhere 'cat >ledger.tar.zst'",
		Args:    args(cobra.ExactArgs(1)),
		RunE: func(cmd *cobra.Command, argv []string) error {
			if argv[0] == "" {
				return usage("TARGET is empty: expected a directory, or - for standard output")
			}
			if argv[0] == "-" && isTerminal(a.out) {
				return usage("refusing to write a backup to a terminal; redirect it to a file: graven backup - >ledger.tar.zst")
			}
			if argv[0] != "-" {
				if err := apart("TARGET", argv[0], a.conf.Store); err != nil {
					return err
				}
			}
			return a.withStore(cmd.Context(), true, func(s *graven.Store) error {
				return a.backup(cmd.Context(), s, argv[0], keys)
			})
		},
	}
	cmd.Flags().BoolVar(&keys, "with-keys", false, "include the signing keys, readable only by their owner (mode 0600)")
	return cmd
}

func (a *app) backup(ctx context.Context, s *graven.Store, target string, keys bool) error {
	p := a.newProgress("backed up")
	o := graven.BackupOptions{WithKeys: keys, Progress: func(done, total int64) { p.show(0, done, total) }}
	var r *graven.BackupReport
	var err error
	toStream := target == "-"
	if toStream {
		r, err = a.backupStream(ctx, s, o)
	} else {
		undo := undoing(target)
		r, err = local.Backup(ctx, s, a.conf.Vault, target, o)
		undo(err)
	}
	p.end()
	if err != nil && toStream && (errors.Is(err, graven.ErrFull) || errors.Is(err, syscall.ENOSPC)) {
		return &advisedError{err, "Free some disk space and run the backup again. The output so far is incomplete and cannot be restored."}
	}
	if err != nil {
		return backupAdvice(err, r)
	}
	for _, n := range r.Notes {
		a.talk("note: %s", oneLine(n))
	}
	if r.Keys {
		a.talk("The signing keys are in this backup: anyone who can read it can sign as this log. Protect it as you protect the keys.")
	}
	text := fmt.Sprintf("ok: vault %s, size %d, root %v; %d files of %s, %s written", r.Vault, r.Size, r.Root, r.Files, formatBytes(r.Bytes), formatBytes(r.Written))
	if r.Before > 0 {
		text += fmt.Sprintf(" after the backup of size %d", r.Before)
	}
	if toStream { // what goes to standard output is the backup
		a.talk("%s", text)
		return nil
	}
	out := map[string]any{
		"vault": r.Vault, "id": r.ID, "origin": r.Origin, "size": r.Size, "root": r.Root.String(), "time": formatTime(r.Time),
		"before": r.Before, "files": r.Files, "bytes": r.Bytes, "written": r.Written, "keys": r.Keys,
	}
	return a.print(out, func(w io.Writer) { fmt.Fprintln(w, text) })
}

// backupAdvice says what to do where a backup's errors need other advice than
// those of other commands. r is what came with the error; nil: the vault was not
// looked at.
func backupAdvice(err error, r *graven.BackupReport) error {
	still := ""
	if r != nil && r.Before > 0 {
		still = fmt.Sprintf(" The earlier backup, of size %d, is still good.", r.Before)
	}
	switch {
	case errors.Is(err, graven.ErrNotEmpty):
		return &advisedError{err, "Choose a new or empty directory, or one that holds an earlier backup of this vault."}
	case errors.Is(err, graven.ErrConflict):
		return &advisedError{err, "Nothing was changed. Back up to a different directory, and find out why the vault and this backup differ."}
	case errors.Is(err, graven.ErrFull):
		return &advisedError{err, "Free some disk space on the target and run the backup again; it resumes where it stopped." + still}
	case errors.Is(err, graven.ErrDamaged) && r == nil:
		return &advisedError{err, "The existing backup is damaged and cannot be extended or restored. To salvage its intact data, run sh rescue.sh OUT in its directory."}
	case errors.Is(err, graven.ErrDamaged):
		return &advisedError{err, "List all damage with: graven check   Repair it with: graven repair --from BACKUP" + still}
	}
	return err
}

func (a *app) restoreCommand() *cobra.Command {
	var vkey string
	cmd := &cobra.Command{
		Use:   "restore SOURCE [--vkey KEY|@FILE]",
		Short: "Restore a vault from a backup",
		Long: "Restore a vault from a backup. SOURCE is a backup directory, a .tar.zst file, or - to read such a\n" +
			"file from standard input. The store is created if it does not exist. The vault keeps its name, so\n" +
			"the store must not already have a vault of that name.\n\n" +
			"The entire backup is verified before the vault appears in the store: file hashes, log lines, root\n" +
			"hashes, blocks, values, states and the checkpoint's signature. With --vkey, the backup must also\n" +
			"belong to the log with that verifier key. If the backup is damaged or incomplete, nothing is\n" +
			"restored.\n\n" +
			"You can read a restored vault and create proofs from it, but it is read-only until you run\n" +
			"graven adopt. This is because records written after the backup are missing from the vault, and\n" +
			"others may have seen them. Unless the backup includes the signing keys, pass your own copies of them\n" +
			"to graven adopt with --key.",
		Example: "  graven restore /mnt/backup/ledger --store /srv/ledger\n" +
			"  graven adopt --nothing-newer --key log.skey --key cosigner.skey --store /srv/ledger",
		Args: args(cobra.ExactArgs(1)),
		RunE: func(cmd *cobra.Command, argv []string) error {
			o := graven.RestoreOptions{}
			if f := cmd.Flag("vault"); f != nil && f.Changed {
				o.Vault = a.conf.Vault
			}
			return a.restore(cmd.Context(), argv[0], vkey, o)
		},
	}
	cmd.Flags().StringVar(&vkey, "vkey", "", "refuse the backup unless its log has this verifier key (or @FILE to read the key from a file)")
	return cmd
}

func (a *app) restore(ctx context.Context, source, vkey string, o graven.RestoreOptions) (err error) {
	if vkey != "" {
		if o.VKey, err = a.readVKey(ctx, vkey, proof.TypeEd25519); err != nil {
			return err
		}
		if _, err := proof.ParseVKey(o.VKey); err != nil {
			return usage("--vkey: %w", err)
		}
	}
	inSource := source
	if source == "-" {
		inSource = ""
	}
	if err := apart("--store", a.conf.Store, inSource); err != nil {
		return err
	}
	undo := undoing(a.conf.Store)
	defer func() { undo(err) }()
	if err := ofNoCluster(a.conf.Store); err != nil {
		return err
	}
	s, err := local.OpenForRestore(ctx, a.conf.Store, graven.Options{LockWait: a.conf.LockWait})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, s.Close()) }()
	p := a.newProgress("verified")
	o.Progress = func(done, total int64) { p.show(0, done, total) }
	var r *graven.RestoreReport
	if info, statErr := os.Stat(source); source != "-" && (statErr != nil || info.IsDir()) {
		r, err = local.Restore(ctx, s, source, o)
	} else {
		r, err = a.restoreStream(ctx, s, source, o)
	}
	p.end()
	if err != nil {
		return restoreAdvice(fullAt(a.conf.Store, err))
	}
	for _, n := range r.Notes {
		a.talk("note: %s", oneLine(n))
	}
	a.talk("The vault is read-only. To make it writable, run: graven adopt --nothing-newer, or --newest FILE (see graven adopt --help)")
	if !r.Keys {
		a.talk("The signing keys were not in the backup: pass them to graven adopt with --key FILE.")
	}
	out := map[string]any{
		"vault": r.Vault, "id": r.ID, "origin": r.Origin, "size": r.Size, "root": r.Root.String(), "files": r.Files, "bytes": r.Bytes,
		"vkeys": r.VKeys, "keys": r.Keys, "writable": false,
	}
	return a.print(out, func(w io.Writer) {
		fmt.Fprintf(w, "ok: vault %s, size %d, root %v; log key %s\n", r.Vault, r.Size, r.Root, r.VKeys[0])
	})
}

func restoreAdvice(err error) error {
	switch {
	case errors.Is(err, graven.ErrVaultExists):
		return &advisedError{err, "Nothing was changed. Restore into another store: --store DIR"}
	case errors.Is(err, errNotAnArchive):
		return &advisedError{err, "Nothing was restored. SOURCE must be a directory or a complete .tar.zst file that graven backup wrote. If this file is a backup, it is truncated or damaged: use another copy."}
	case errors.Is(err, graven.ErrDamaged):
		return &advisedError{err, "Nothing was restored. Use another backup. To salvage the intact data of a damaged backup, run sh rescue.sh OUT in its directory."}
	case errors.Is(err, graven.ErrOtherKey):
		return &advisedError{err, "Nothing was restored. The backup and the verifier key belong to different logs. graven key prints a vault's verifier key."}
	case errors.Is(err, graven.ErrFull):
		return &advisedError{err, "Nothing was restored. Free some disk space for the store and run the restore again."}
	case errors.Is(err, graven.ErrNotFound):
		return &advisedError{err, "SOURCE must be a directory that contains backup.txt, a .tar.zst file, or - for standard input."}
	}
	return err
}

func (a *app) adoptCommand() *cobra.Command {
	var newest, authority string
	var nothingNewer bool
	var keys []string
	cmd := &cobra.Command{
		Use:   "adopt (--newest FILE | --nothing-newer) [--key FILE]… [--authority PROPOSAL]",
		Short: "Make a restored vault writable",
		Long: "Make a vault writable after it was restored from a backup, or after it lost its write-ahead log in\n" +
			"an unclean shutdown. Adopting writes a commit that starts a new epoch, so anyone can see where the\n" +
			"log was resumed. A mirror cannot be adopted.\n\n" +
			"More records may have been written after the backup, and others may hold checkpoints, receipts or\n" +
			"proofs for them. Writing different records at those positions would create a second history under\n" +
			"the same signing key, which looks like fraud to anyone who holds the first. So find the newest\n" +
			"checkpoint that anyone holds (a witness, a mirror, a client, an email that quotes one) and pass it\n" +
			"with --newest. If that checkpoint is ahead of the vault, the adoption is refused. Use\n" +
			"--nothing-newer only if you are sure that nothing beyond the vault's current size was ever given\n" +
			"out.\n\n" +
			"Writing requires the signing keys. Use --key to install any that were not in the backup. If the\n" +
			"vault needs no adoption, no keys are installed, with one exception: a vault that has lost only its\n" +
			"keys gets them back and stays in the same epoch.\n\n" +
			"If the log's signing key is permanently lost and other keys form the vault's authority, they can\n" +
			"give the log a new key. Pass the proposal that they signed with --authority, and the new signing\n" +
			"keys with --key.",
		Example: "  graven adopt --newest witness/checkpoint --key log.skey --key cosigner.skey",
		Args:    args(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if (newest == "") == !nothingNewer {
				return usage("exactly one of --newest FILE and --nothing-newer is required; see: graven adopt --help")
			}
			return a.adopt(cmd.Context(), newest, nothingNewer, keys, authority)
		},
	}
	cmd.Flags().StringVar(&newest, "newest", "", "file with the newest checkpoint of this log that anyone holds")
	cmd.Flags().BoolVar(&nothingNewer, "nothing-newer", false, "confirm that no checkpoint beyond this vault's size was ever given out")
	cmd.Flags().StringArrayVar(&keys, "key", nil, "file with a signing key to install in the vault; can be given twice")
	cmd.Flags().StringVar(&authority, "authority", "", "file with a signed proposal that gives the log a new signing key")
	return cmd
}

func (a *app) adopt(ctx context.Context, newest string, nothingNewer bool, keys []string, authority string) error {
	o := graven.AdoptOptions{NothingNewer: nothingNewer, NewestFrom: newest, KeysFrom: keys}
	var err error
	if authority != "" {
		if o.Successor, err = a.readProposal(ctx, authority); err != nil {
			return err
		}
	}
	if newest != "" {
		if o.Newest, err = readSmall(ctx, newest); err != nil {
			return err
		}
		text, _, ok := bytes.Cut(o.Newest, []byte("\n\n"))
		if !ok {
			return usage("--newest %s: the file holds no checkpoint; expected the text that graven checkpoint prints", newest)
		}
		if _, err := proof.ParseCheckpointText(append(text[:len(text):len(text)], '\n')); err != nil {
			return usage("--newest %s: the file holds no checkpoint: %w", newest, err)
		}
	}
	for _, name := range keys {
		key, err := readSmall(ctx, name)
		if err != nil {
			return err
		}
		o.Keys = append(o.Keys, string(bytes.TrimSpace(key)))
	}
	return a.withStore(ctx, false, func(s *graven.Store) error {
		r, err := s.Adopt(ctx, a.conf.Vault, o)
		if errors.Is(err, graven.ErrLost) {
			return &advisedError{err, "Nothing was changed. The vault can still be read. Look for a newer backup, or for the disk that held the vault."}
		}
		if err != nil && o.Successor != nil {
			return signedBy(err)
		}
		if err != nil {
			return err
		}
		for _, n := range r.Notes {
			a.talk("note: %s", oneLine(n))
		}
		out := map[string]any{"vault": r.Vault, "from": r.From, "size": r.Size, "epoch": r.Epoch, "root": r.Root.String(), "keys": append([]string{}, r.Keys...)}
		return a.print(out, func(w io.Writer) {
			if r.From == r.Size && len(r.Keys) == 0 { // an attempt before this one has put them in place
				fmt.Fprintf(w, "ok: vault %s needed no adoption; it can be written, in epoch %d as before\n", r.Vault, r.Epoch)
				return
			}
			if r.From == r.Size {
				fmt.Fprintf(w, "ok: vault %s needed no adoption; restored keys: %s; it can be written, in epoch %d as before\n", r.Vault, strings.Join(r.Keys, ", "), r.Epoch)
				return
			}
			fmt.Fprintf(w, "ok: vault %s now resumes from size %d in epoch %d; size %d, root %v\n", r.Vault, r.From, r.Epoch, r.Size, r.Root)
		})
	})
}

// readSmall reads a file with a checkpoint or key.
func readSmall(ctx context.Context, name string) ([]byte, error) {
	f, err := openInput(ctx, name)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	const most = 1 << 20
	b, err := io.ReadAll(io.LimitReader(f, most+1))
	if err == nil && len(b) > most {
		err = usage("%s has more than %d bytes, which is too large for a checkpoint or a key", name, most)
	}
	return b, err
}

func (a *app) repairCommand() *cobra.Command {
	var from, vkey string
	cmd := &cobra.Command{
		Use:   "repair --from BACKUP|URL [--vkey KEY|@FILE]",
		Short: "Replace damaged files of a vault from a backup or mirror",
		Long: "Replace a vault's damaged log files, sealed blocks and open blocks with data from another copy.\n" +
			"BACKUP is a backup directory, any other copy of the vault's directory, or a store that contains a\n" +
			"copy, such as a store of mirrors.\n\n" +
			"Data is used only if it matches the vault's own hashes: log lines must lead to its signed\n" +
			"checkpoint, sealed blocks must have the hashes in its records, and values in open blocks must be\n" +
			"named in its log. Intact data is never changed, whatever the copy contains. Anything that is damaged\n" +
			"or missing and not in the copy is reported.\n\n" +
			"URL is a graven serve or graven mirror that holds a mirror of the vault: https://HOST, or\n" +
			"https://HOST/log/NAME if the vault has a different name there. Only the damaged parts are\n" +
			"downloaded. This requires an access token with the audit role, in --token-file FILE or GRAVEN_TOKEN.\n\n" +
			"If the vault has lost its checkpoint and its log is also damaged, the log is checked against the\n" +
			"copy's checkpoint, which must be signed by the vault's key. That key is read from the vault's first\n" +
			"record. If the record is unreadable, pass the verifier key with --vkey.\n\n" +
			"Repair also brings back the lost checkpoint of a restored vault, and corrects the clean-shutdown\n" +
			"marker if the log and the checkpoint agree. If the marker counted more records than the log has,\n" +
			"some may be lost; run graven adopt to make the vault writable again.\n\n" +
			"Each damaged file is saved under meta/host/cut in the vault's directory. After a repair, run\n" +
			"graven check to see whether any damage remains.\n\n" +
			"The exit code is 0 if nothing was damaged or everything was repaired, and 1 if damage remains. For\n" +
			"other exit codes, see graven --help.",
		Example: "  graven check\n  graven repair --from /mnt/backup/ledger\n  graven check",
		Args:    args(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if from == "" {
				return usage("--from BACKUP is required")
			}
			dir, err := a.copyIn(from)
			if err != nil {
				return err
			}
			return a.withStore(cmd.Context(), false, func(s *graven.Store) error { return a.repair(cmd.Context(), s, dir, vkey) })
		},
	}
	cmd.Flags().StringVar(&vkey, "vkey", "", "the log's verifier key, or @FILE; needed if the vault's first record is unreadable")
	cmd.Flags().StringVar(&from, "from", "", "copy to repair from: a backup, a vault directory, a store, or a server URL")
	return cmd
}

// repairAdvice says what to do where a repair's errors need other advice than
// those of other commands.
func repairAdvice(err error) error {
	switch {
	case errors.Is(err, graven.ErrDenied):
		return &advisedError{err, "Pass an access token with the audit role in --token-file FILE or GRAVEN_TOKEN. A mirror accepts the grants of its source vault. If the mirror has a different name, use: --from https://HOST/log/NAME"}
	case errors.Is(err, graven.ErrInterrupted):
		return &advisedError{err, "Check that the server is running, then run the repair again. Files that were not replaced are unchanged."}
	case errors.Is(err, graven.ErrNotFound):
		return &advisedError{err, "--from must be a backup directory, another copy of the vault's directory, or a store that contains a copy. If the vault has a different name in that store, use: --from DIR/vaults/NAME"}
	case errors.Is(err, graven.ErrConflict):
		return &advisedError{err, "Nothing was changed. Use a different copy of this vault."}
	case errors.Is(err, graven.ErrFull):
		return &advisedError{err, "Free some disk space for the store and run the repair again. Files that were not replaced are unchanged."}
	case errors.Is(err, graven.ErrDamaged):
		return &advisedError{err, "Files that were not replaced are unchanged. Try another copy. To salvage the intact data, run sh rescue.sh OUT in the vault's directory."}
	}
	return answered(err)
}

// copyIn is the folder of the vault's copy in a directory: of a store, such as one of
// mirrors, that of the vault with the same name.
func (a *app) copyIn(from string) (string, error) {
	if isURL(from) {
		return from, nil
	}
	if err := cmp.Or(noAddress("--from", from), wantDirectory("--from", from)); err != nil {
		return "", err
	}
	if vault := filepath.Join(from, "vaults", a.conf.Vault); !isBackup(from) && isDirectory(vault) {
		from = vault
	}
	if same(from, filepath.Join(a.conf.Store, "vaults", a.conf.Vault)) {
		return "", usage("--from %s is the vault itself; use a backup or another copy of the vault", from)
	}
	return from, nil
}

// repairFrom repairs from a directory or a server.
func (a *app) repairFrom(ctx context.Context, s *graven.Store, from string, o graven.RepairOptions) (*graven.RepairReport, error) {
	if !isURL(from) {
		return local.Repair(ctx, s, a.conf.Vault, from, o)
	}
	server, name := cutVault(from)
	remote, err := a.reach(server, cmp.Or(name, a.conf.Vault))
	if err != nil {
		return nil, err
	}
	return s.Repair(ctx, a.conf.Vault, remote.Disk(ctx), o)
}

func (a *app) repair(ctx context.Context, s *graven.Store, from, vkey string) (err error) {
	o := graven.RepairOptions{}
	if vkey != "" {
		if o.VKey, err = a.readVKey(ctx, vkey, proof.TypeEd25519); err != nil {
			return err
		}
		if _, err := proof.ParseVKey(o.VKey); err != nil {
			return usage("--vkey: %w", err)
		}
	}
	r, err := a.repairFrom(ctx, s, from, o)
	if r != nil {
		for _, f := range r.Files {
			item := map[string]any{"file": f.File, "what": f.What, "replaced": f.Err == nil}
			text := fmt.Sprintf("%s: %s: replaced", f.File, f.What)
			if f.Kept != "" {
				item["kept"] = f.Kept
				text += "; the damaged file was saved as " + f.Kept
			}
			if f.Err != nil {
				item["why"] = f.Err.Error()
				text = fmt.Sprintf("%s: %s: NOT REPLACED: %v", f.File, f.What, f.Err)
				if errors.Is(f.Err, fs.ErrPermission) {
					text += "; graven serve --tenants makes such files immutable; undo that with: chattr -R -i " + quote(a.conf.Store)
				}
			}
			if err := a.print(item, func(w io.Writer) { fmt.Fprintln(w, oneLine(text)) }); err != nil {
				return err
			}
		}
	}
	if err != nil {
		return repairAdvice(fullAt(a.conf.Store, err))
	}
	sum := map[string]any{"ok": !r.Failed(), "vault": r.Vault, "size": r.Size, "files": r.Checked, "damaged": r.Damaged()}
	words := "ok"
	if r.Failed() {
		words = "DAMAGE IS LEFT"
	}
	if err := a.print(sum, func(w io.Writer) {
		fmt.Fprintf(w, "%s: vault %s, %d files looked at, %d were damaged\n", words, r.Vault, r.Checked, r.Damaged())
	}); err != nil {
		return err
	}
	if r.Failed() {
		return &advisedError{errDamage, "Try another backup: each run of graven repair fixes what its source can supply. To salvage the intact data, run sh rescue.sh OUT in the vault's directory."}
	}
	if len(r.Files) > 0 {
		a.talk("Confirm that the vault is intact with: graven check")
	}
	return nil
}
