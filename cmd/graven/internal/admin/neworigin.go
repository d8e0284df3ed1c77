package admin

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/target"
	"graven/internal/engine/store"
	"graven/internal/engine/vault"
	"graven/internal/format/notice"
	"graven/internal/format/proof"
	"graven/internal/format/record"
)

const newOriginHelp = "If newer records may have been given out, use --new-origin. The vault keeps its records, and\n" +
	"continues under a new origin with new signing keys. Its authority signs a statement with the last\n" +
	"recovered checkpoint, the newest lost one and your --reason. Clients stop until they are given the\n" +
	"new verifier key. Without --vault, this adopts every restored vault. --newest is then optional.\n" +
	"If other authority keys must sign, add --propose FILE, have that signed with \"graven authority sign FILE\",\n" +
	"and run --new-origin --authority FILE."

// newOrigin holds the flags of adopt --new-origin.
type newOrigin struct {
	wanted                  bool
	reason, origin, propose string
	newKeys                 []string
}

func (n *newOrigin) flags(cmd *cobra.Command) {
	f := cmd.Flags()
	f.BoolVar(&n.wanted, "new-origin", false, "continue under a new origin, because newer records may be lost")
	f.StringVar(&n.reason, "reason", "", "with --new-origin: what happened; the text is public and permanent")
	f.StringVar(&n.origin, "origin", "", "with --new-origin: a name that was never used (default: the first origin and a random suffix)")
	f.StringVar(&n.propose, "propose", "", "with --new-origin: only write the statement to this file, for other keys to sign")
	f.StringArrayVar(&n.newKeys, "new-key", nil, "with --new-origin: verifier key, or @FILE, of a new key that a signer holds; can be given twice")
}

func (n *newOrigin) checkFlags(cmd *cobra.Command) error {
	given := cmd.Flags().Changed
	for _, flag := range []string{"reason", "origin", "propose", "new-key", "newest"} {
		switch {
		case !given(flag):
		case !n.wanted && flag != "newest":
			return cli.Usage("--%s requires --new-origin", flag)
		case n.wanted && given("authority"):
			return cli.Usage("--%s cannot be used with --authority, because the proposal holds the whole statement", flag)
		}
	}
	switch {
	case n.wanted && given("nothing-newer"):
		return cli.Usage("--new-origin and --nothing-newer cannot be used together")
	case n.wanted && !given("authority") && record.IsBlank(n.reason):
		return cli.Usage("--new-origin requires --reason TEXT, which tells the log's users what happened")
	case n.reason == "TEXT":
		return cli.Usage("--reason is public and permanent; replace TEXT with what happened")
	}
	return cli.RefuseEmpty(cmd, "origin", "propose", "authority")
}

func (n *newOrigin) options(ctx context.Context, a *cli.App, keys []string, authority string) (o vault.NewOriginOptions, err error) {
	o = vault.NewOriginOptions{Reason: n.reason, Origin: n.origin, Propose: n.propose != ""}
	for _, name := range keys {
		key, err := readKeyToInstall(ctx, name)
		if err != nil {
			return o, err
		}
		o.Keys = append(o.Keys, key)
	}
	for _, text := range n.newKeys {
		if text, err = a.ReadVKey(ctx, text, proof.TypeEd25519, proof.TypeMLDSA44); err != nil {
			return o, err
		}
		role := &o.LogKey
		if key, err := proof.ParseVKey(text); err != nil {
			return o, cli.Usage("--new-key: %w", err)
		} else if key.Type() == proof.TypeMLDSA44 {
			role = &o.CosignerKey
		}
		if *role != "" {
			return o, cli.Usage("--new-key takes one Ed25519 key for the log, and at most one ML-DSA-44 key")
		}
		*role = text
	}
	if authority != "" {
		o.Proposal, err = a.ReadProposal(ctx, authority)
	}
	return o, err
}

func (n *newOrigin) run(ctx context.Context, a *cli.App, newest, keys []string, authority string) error {
	o, err := n.options(ctx, a, keys, authority)
	if err != nil {
		return err
	}
	if err := refuseNode(a, nodeAdoptAdvice); err != nil {
		return err
	}
	if err := target.CompareStore(ctx, a); err != nil {
		return err
	}
	return target.WithStore(ctx, a, false, func(s *store.Store) error {
		all, err := s.Vaults(ctx)
		if err != nil {
			return err
		}
		all = slices.DeleteFunc(all, func(name string) bool { return s.Identify(name).Mirror })
		notes, err := newestByVault(ctx, a, s, all, newest)
		if err != nil {
			return err
		}
		names := slices.DeleteFunc(all, func(name string) bool {
			if o.Proposal != nil {
				return s.Identify(name).ID != o.Proposal.Vault.String()
			}
			return !s.Identify(name).Restored
		})
		if a.Conf.VaultGiven || len(names) == 0 {
			names = []string{a.Conf.Vault}
		}
		if len(names) > 1 && (o.Propose || len(n.newKeys) > 0 || o.Origin != "" && !slices.Contains(names, a.Conf.Vault)) {
			return cli.Usage("--origin, --propose and --new-key are for one vault; choose it with --vault: %s", strings.Join(names, ", "))
		}
		var failed []error // one vault does not hold up the others
		for _, name := range names {
			own := o
			if own.Newest = notes[name]; len(names) > 1 && name != a.Conf.Vault && o.Origin != "" {
				own.Origin += "/" + name
			}
			r, err := s.AdoptNewOrigin(ctx, name, own)
			if err == nil {
				err = n.report(ctx, a, s, r)
			}
			if err != nil {
				failed = append(failed, err)
			}
		}
		if len(failed) < len(names) && !o.Propose && !a.JSON() {
			a.Talk("Give each new verifier key to the vault's clients, mirrors and auditors. %s proves the statement to anyone who has the old key.", notice.Run("graven key handover"))
			a.Talk("Before you serve, review what the lost records may have changed. Holds, shreds, revoked grants, key rotations and other changes of the authority that came after the backup are gone from the ledger: repeat them.")
			target.NoteNewKeys(a)
		}
		if len(failed) > 0 {
			return cli.WithHint(errors.Join(failed...), "Fix that, and run the command again. For each vault that is done, ", notice.Run("graven key --vault NAME"), " prints the new key.")
		}
		if o.Propose || a.JSON() {
			return nil
		}
		return noteUnadopted(ctx, a, s)
	})
}

// newestByVault reads the files of --newest, and assigns each to the vault that has or had its origin.
func newestByVault(ctx context.Context, a *cli.App, s *store.Store, vaults, files []string) (map[string][][]byte, error) {
	notes := map[string][][]byte{}
	for _, file := range files {
		held, err := cli.ReadHeldCheckpoint(ctx, a, file)
		if err != nil {
			return nil, err
		}
		i := slices.IndexFunc(vaults, func(name string) bool { return slices.Contains(s.Origins(ctx, name), held.Origin) })
		if i < 0 {
			return nil, cli.Usage("--newest %s: no vault of this store has the origin %q; nothing was changed", file, held.Origin)
		}
		if a.Conf.VaultGiven && vaults[i] != a.Conf.Vault {
			return nil, cli.Usage("--newest %s belongs to vault %s, not to %s; nothing was changed", file, vaults[i], a.Conf.Vault)
		}
		notes[vaults[i]] = append(notes[vaults[i]], held.Note)
	}
	return notes, nil
}

func (n *newOrigin) report(ctx context.Context, a *cli.App, s *store.Store, r *vault.NewOriginReport) error {
	if r.Witnessed {
		r.Notes = append(r.Notes, notice.Of("its witnesses cannot cosign until their operators add the new verifier key as a new log, and until then a write that waits for them is stored but not acknowledged; see ", notice.Run("graven witnesses")))
	}
	if !a.JSON() {
		for _, note := range r.Notes {
			a.Talk("note: vault %s: %s", r.Vault, note.Map(cli.OneLine))
		}
	}
	out := map[string]any{"vault": r.Vault, "notes": append([]notice.Notice{}, r.Notes...)}
	if r.Proposal != nil {
		if err := cli.WriteFile(ctx, n.propose, cli.BytesTo(r.Proposal.Encode())); err != nil {
			return err
		}
		out["proposal"] = n.propose
		return a.Print(out, func(w io.Writer) {
			fmt.Fprintf(w, "proposed: have %s signed with graven authority sign, then run: graven adopt --new-origin --authority %[1]s\n", cli.Quote(cli.OneLine(n.propose)))
		})
	}
	out["from"], out["size"], out["epoch"], out["root"] = r.Loss.Size, r.Head.Size, r.Epoch, r.Head.Root.String()
	out["origin"], out["log"], out["cosigners"], out["predecessor"] = r.Head.Origin, r.VKeys[0], r.VKeys[1:], cli.LossItem(r.Loss)
	reportAdopted(ctx, a, s, r.Vault, out)
	return a.Print(out, func(w io.Writer) {
		fmt.Fprintf(w, "ok: vault %s continues under the new origin %s, in epoch %d\n", r.Vault, cli.OneLine(r.Head.Origin), r.Epoch)
		fmt.Fprintf(w, "loss       %v\nnew key    %s\n", r.Loss, r.VKeys[0])
	})
}
