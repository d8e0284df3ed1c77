package admin

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/target"
	"graven/internal/engine/base"
	"graven/internal/engine/store"
	"graven/internal/engine/vault"
	"graven/internal/format/proof/saved"
	"graven/internal/server/reads"
)

func adoptCommand(a *cli.App) *cobra.Command {
	var authority string
	var anew newOrigin
	var nothingNewer bool
	var keys, files []string
	cmd := &cobra.Command{
		Use:   "adopt (--newest FILE | --nothing-newer | --new-origin --reason TEXT) [--key FILE]… [--authority PROPOSAL]",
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
			"out." +
			cli.Details +
			"Each vault is adopted separately: choose it with --vault. That includes read ledgers, without which\n" +
			"a server refuses to read their vaults. The command lists the vaults that are still waiting.\n\n" +
			"Writing requires the signing keys. Use --key to install any that were not in the backup. If the\n" +
			"vault needs no adoption, no keys are installed, with one exception: a vault that has lost only its\n" +
			"keys gets them back and stays in the same epoch.\n\n" +
			"If the log's signing key is permanently lost and other keys form the vault's authority, they can\n" +
			"give the log a new key. Pass the proposal that they signed with --authority, and the new signing\n" +
			"keys with --key.\n\n" + newOriginHelp,
		Example: "  graven adopt --newest witness/checkpoint\n" +
			"  graven adopt --new-origin --reason 'the data center burned down' --newest receipt.json",
		Args: cli.Args(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := anew.checkFlags(cmd); err != nil {
				return err
			}
			if slices.Contains(files, "") {
				return cli.Usage("--newest is empty")
			}
			if anew.wanted {
				return anew.run(cmd.Context(), a, files, keys, authority)
			}
			if (len(files) == 0) == !nothingNewer {
				return cli.Usage("exactly one of --newest FILE and --nothing-newer is required, or --new-origin if newer records may be lost; see: graven adopt --help")
			}
			if files = slices.Compact(files); len(files) > 1 {
				return cli.Usage("--newest was given twice, as %q and %q; it takes one value without --new-origin", cli.Shortened(files[0]), cli.Shortened(files[1]))
			}
			return adopt(cmd.Context(), a, files, nothingNewer, keys, authority)
		},
	}
	cmd.Flags().StringArrayVar(&files, "newest", nil, "file with the newest checkpoint, receipt or proof of this log that anyone holds; repeatable with --new-origin")
	cmd.Flags().BoolVar(&nothingNewer, "nothing-newer", false, "confirm that no checkpoint beyond this vault's size was ever given out")
	cmd.Flags().StringArrayVar(&keys, "key", nil, "file with a signing key to install in the vault; can be given twice")
	cmd.Flags().StringVar(&authority, "authority", "", "file with a signed proposal that gives the log a new signing key")
	anew.flags(cmd)
	return cmd
}

func adopt(ctx context.Context, a *cli.App, newest []string, nothingNewer bool, keys []string, authority string) error {
	o := vault.AdoptOptions{NothingNewer: nothingNewer, KeysFrom: keys}
	var err error
	if authority != "" {
		if o.Successor, err = a.ReadProposal(ctx, authority); err != nil {
			return err
		}
	}
	if len(newest) > 0 {
		held, err := cli.ReadHeldCheckpoint(ctx, a, newest[0])
		if err != nil {
			return fmt.Errorf("--newest %w", err)
		}
		o.Newest, o.NewestFrom = held.Note, newest[0]
	}
	for _, name := range keys {
		key, err := readKeyToInstall(ctx, name)
		if err != nil {
			return err
		}
		o.Keys = append(o.Keys, key)
	}
	if err := refuseNode(a, nodeAdoptAdvice); err != nil {
		return err
	}
	if err := target.CompareStore(ctx, a); err != nil {
		return err
	}
	return target.WithStore(ctx, a, false, func(s *store.Store) error {
		r, err := s.Adopt(ctx, a.Conf.Vault, o)
		if errors.Is(err, base.ErrLost) {
			hint := "Nothing was changed. The vault can still be read. Look for a newer backup, or for the disk that held the vault."
			if len(newest) > 0 { // a vault that was rolled back has no other sign of its loss
				hint += "\nWith --new-origin, also give --newest " + cli.Quote(cli.OneLine(newest[0]))
			}
			return cli.WithHint(err, hint)
		}
		if errors.Is(err, base.ErrInvalid) && !a.Conf.VaultGiven { // another vault may be meant
			err = errors.Join(err, noteUnadopted(ctx, a, s))
		}
		if err != nil && o.Successor != nil {
			return cli.SignedBy(err)
		}
		if err != nil {
			return err
		}
		if o.Successor != nil {
			target.NoteNewKeys(a)
		}
		for _, n := range r.Notes {
			a.Talk("note: %s", n.Map(cli.OneLine))
		}
		if err := noteUnadopted(ctx, a, s); err != nil {
			return err
		}
		out := map[string]any{"vault": r.Vault, "from": r.From, "size": r.Size, "epoch": r.Epoch, "root": r.Root.String(), "keys": append([]string{}, r.Keys...)}
		reportAdopted(ctx, a, s, r.Vault, out)
		return a.Print(out, func(w io.Writer) {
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

// noteUnadopted lists the other vaults that are still waiting to be adopted.
func noteUnadopted(ctx context.Context, a *cli.App, s *store.Store) error {
	names, err := s.Vaults(ctx)
	var waiting, keyless []string
	for _, name := range names {
		if info := s.Identify(name); name != a.Conf.Vault && info.Restored && !info.Mirror {
			waiting = append(waiting, name)
			if !info.Keys {
				keyless = append(keyless, name)
			}
		}
	}
	if len(waiting) > 0 {
		adviseAdoption(a, "These vaults are still read-only until you adopt them.", waiting, keyless)
	}
	return err
}

// adviseAdoption prints the commands that make restored vaults writable.
func adviseAdoption(a *cli.App, intro string, names, keyless []string) {
	adviseAdoptCommands(a, intro, names)
	for _, name := range names {
		if of, isLedger := reads.Of(name); isLedger {
			a.Talk("A server cannot answer reads of vault %s until its read ledger %s is adopted.", of, name)
		}
	}
	if len(keyless) > 0 {
		a.Talk("The signing keys were not in the backup of %s: add --key FILE for log.skey and again for cosigner.skey. "+
			"Each vault has its own keys, from vaults/NAME/meta/keys/priv in the original store. If a signer holds them, pass --signer-socket instead. "+
			"If they were saved under a recovery key, repeat the restore with --recovery-key, and with --key-backup if they are in another place.", strings.Join(keyless, ", "))
	}
}

// readKeyToInstall reads a signing key, which may be encrypted. The adoption refuses any other text.
func readKeyToInstall(ctx context.Context, name string) (string, error) {
	text, err := cli.ReadText(ctx, name, 1<<20)
	if err != nil || !bytes.Contains(text, []byte("PRIVATE+KEY+")) {
		return string(bytes.TrimSpace(text)), err
	}
	key, err := saved.ReadSigningKey(bytes.NewReader(text))
	if err != nil {
		return "", cli.Usage("--key %s: %w", name, err)
	}
	return key, nil
}
