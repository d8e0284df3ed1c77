package retentioncmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/target"
	"graven/internal/engine/base"
	"graven/internal/format/errreason"
	"graven/internal/format/notice"
	"graven/internal/format/proof"
	"graven/internal/format/record/retention"
)

// AddVaultCommands adds the commands that end a vault to the command "vault".
func AddVaultCommands(a *cli.App, vault *cobra.Command) {
	withSubcommands(vault, closeCommand(a), removeCommand(a))
}

type closeOptions struct{ successor, proof, propose string }

func closeCommand(a *cli.App) *cobra.Command {
	var o closeOptions
	cmd := &cobra.Command{
		Use:   "close NAME [--successor VKEY|@FILE] [--prove FILE | --propose FILE]",
		Short: "Make a vault refuse new data, permanently",
		Long: "Close a vault. It then refuses every new or changed key, row and object. This cannot be undone.\n" +
			"Reads, proofs, legal holds, shreds, grants, time stamps and key rotations still work.\n\n" +
			"--successor names the vault that continues this one, by its verifier key. --prove writes a proof of\n" +
			"the closing and its successor, for \"graven verify\". On a vault that is closed or removed, the command\n" +
			"changes nothing, and gives the proof again.\n\n" +
			"Closing changes the vault policy. If authority keys that are held elsewhere must sign that, use\n" +
			"--propose; see \"graven authority\". With --server it requires the role admin.",
		Example: "  graven vault create books-2032 >books-2032.vkey\n" +
			"  graven vault close books-2031 --successor @books-2032.vkey --prove books-2031.proof",
		Args: cli.Args(cobra.ExactArgs(1)),
		RunE: func(cmd *cobra.Command, argv []string) error {
			if err := errors.Join(cli.RefuseEmpty(cmd, "successor", "prove", "propose"), base.CheckName(argv[0])); err != nil {
				return err
			}
			if o.proof != "" && o.propose != "" {
				return cli.Usage("a proposal closes nothing yet; apply it first, and then repeat the command with --prove")
			}
			if folder, err := os.Stat(filepath.Dir(o.proof)); o.proof != "" && (err != nil || !folder.IsDir()) { // a closing cannot be undone
				return cli.Usage("--prove %s: there is no folder %s", o.proof, filepath.Dir(o.proof))
			}
			a := a.InVault(argv[0])
			return a.Own(closeVault(cmd.Context(), a, o))
		},
	}
	f := cmd.Flags()
	f.StringVar(&o.successor, "successor", "", "verifier key, or @FILE, of the vault that continues this one")
	f.StringVar(&o.proof, "prove", "", "write the proof of the closing to this file")
	f.StringVar(&o.propose, "propose", "", "write the change to this file instead of applying it")
	return cmd
}

func closeVault(ctx context.Context, a *cli.App, o closeOptions) (err error) {
	if o.successor != "" {
		if o.successor, err = a.ReadVKey(ctx, o.successor, proof.TypeEd25519); err != nil {
			return err
		}
		if _, err := proof.NewVerifier(o.successor); err != nil {
			return cli.Usage("--successor: expected a vault's verifier key, as graven key prints it: %v", err)
		}
	}
	end, removed, err := target.End(ctx, a)
	switch {
	case err != nil:
		return err
	case removed && end.Closed == 0:
		return fmt.Errorf("vault %q: %w", end.Vault, base.ErrRemoved)
	case end.Closed == 0:
		if err := enactClosing(ctx, a, o); err != nil || o.propose != "" {
			return err
		}
		if end, _, err = target.End(ctx, a); err != nil {
			return fmt.Errorf("the vault is closed, but: %w", err)
		}
	case o.successor != "" && o.successor != end.Successor, o.propose != "":
		return cli.WithHint(fmt.Errorf("vault %q: %w: it was %s", end.Vault, base.ErrConflict, closingText(end)), "Nothing was written. A closing cannot be changed.")
	case removed:
		a.Talk("Vault %q was closed and then removed; nothing was changed.", end.Vault)
	default:
		a.Talk("Vault %q was closed already; nothing was changed.", end.Vault)
	}
	if o.proof != "" {
		if err := cli.WriteFile(ctx, o.proof, cli.BytesTo([]byte(end.ClosingProof))); err != nil {
			return fmt.Errorf("the vault is closed, but: %w", err)
		}
	}
	return a.Print(end, func(w io.Writer) { fmt.Fprintln(w, cli.OneLine(closingText(end))) })
}

func enactClosing(ctx context.Context, a *cli.App, o closeOptions) error {
	return target.WithDocuments(ctx, a, false, func(v target.Documents) error {
		now, err := v.Policy(ctx)
		if err != nil {
			return err
		}
		doc := now.Policy.Closing(o.successor)
		if o.propose == "" {
			if now.Policy.Closed() && now.Policy.Successor == o.successor { // by another request, just now
				return nil
			}
			if _, err = v.SetPolicy(ctx, doc, now.Number); errors.Is(err, base.ErrDenied) && errors.Is(err, errreason.NeedsSignatures) {
				return cli.WithHint(err, "Nothing was written. Repeat the command with --propose FILE, and see: graven authority --help")
			}
			return err
		}
		p, err := v.ProposePolicy(ctx, doc, now.Number)
		if err == nil {
			err = cli.WriteFile(ctx, o.propose, cli.BytesTo(p.Encode()))
		}
		if err == nil {
			a.Talk("%s: have the holders of the authority's keys sign it (graven authority sign FILE --sign KEYFILE), then run: %s", cli.OneLine(o.propose), notice.Run("graven authority apply %s --vault %s", cli.Quote(cli.OneLine(o.propose)), a.Conf.Vault))
		}
		return err
	})
}

func closingText(end *retention.End) string { return cli.ClosingText(end.Closed, end.Successor) }

func removeCommand(a *cli.App) *cobra.Command {
	var r retention.RemoveRequest
	cmd := &cobra.Command{
		Use:   "remove NAME [--dry-run] [--source-lost] [--reason TEXT]",
		Short: "Delete a closed vault with its keys",
		Long: "Delete a closed vault: its log, its values, its data keys and its signing keys. This cannot be undone.\n" +
			"A tombstone stays in removed/NAME in the store, with the last checkpoint and the proofs of the closing\n" +
			"and the removal. The name cannot be used again.\n\n" +
			"If a retention period, an object lock or a legal hold covers anything, nothing is deleted and the exit\n" +
			"code is 4. If shreds require an approval, so does a removal. With --server it requires the server's\n" +
			"own token. A mirror can be removed if its own records show that the vault is closed and not covered.\n" +
			"--source-lost removes the mirror of a lost device, which can no longer close it.\n\n" +
			"Backups, archives, key backups, mirrors and the read ledger are not deleted; the report lists them. If\n" +
			"the command is interrupted, run it again.",
		Example: "  graven vault remove books-2021 --dry-run\n  graven vault remove books-2021 --reason 'ten years have passed'",
		Args:    cli.Args(cobra.ExactArgs(1)),
		RunE: func(cmd *cobra.Command, argv []string) error {
			if err := base.CheckName(argv[0]); err != nil {
				return err
			}
			a := a.InVault(argv[0])
			report, err := target.RemoveVault(cmd.Context(), a, r, func(v target.Ledger) { stampFirst(cmd.Context(), a, v) })
			if err != nil {
				return a.Own(askApprover(a, err))
			}
			return a.PrintReport(report, func(w io.Writer) { printRemoval(w, report) })
		},
	}
	cmd.Flags().BoolVar(&r.DryRun, "dry-run", false, "find out whether the vault could be removed now, and change nothing")
	cmd.Flags().BoolVar(&r.SourceLost, "source-lost", false, "remove a mirror that is not closed; periods, locks and holds still keep it")
	reasonFlag(cmd, &r.Reason)
	return cmd
}

func printRemoval(w io.Writer, r *retention.RemovalReport) {
	field(w, "vault", "%s, %s", r.Vault, closingText(&r.End))
	for _, text := range r.Remains {
		field(w, "remains", "%s", text)
	}
	printWarnings(w, r.Warnings)
	result := "removed"
	if r.Earlier {
		result = "removed earlier"
	} else if r.DryRun {
		field(w, "result", "dry run: the vault can be removed")
		return
	}
	if r.Removed != 0 {
		result += fmt.Sprintf(" by record %d", r.Removed)
	}
	field(w, "result", "%s; the tombstone is removed/%s in the store", result, r.Vault)
}
