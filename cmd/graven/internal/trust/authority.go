package trust

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/target"
	"graven/internal/engine/base"
	"graven/internal/engine/rules"
	"graven/internal/format/notice"
	"graven/internal/format/proof"
	"graven/internal/format/proof/saved"
	"graven/internal/format/record"
)

func keyRotateCommand(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use:   "rotate",
		Short: "Replace the signing keys of the log and its cosigner",
		Long: "Create new signing keys for the log and its cosigner, and print their verifier keys. The change is a\n" +
			"record signed by the old keys. The new log key signs every checkpoint from that record on, and the\n" +
			"old signing keys are removed. With --server, a running server rotates its keys and keeps answering\n" +
			"requests.\n\n" +
			"Give the new verifier key to everyone who verifies proofs, or use \"graven key handover\" to prove the\n" +
			"change to anyone who has the old one.",
		Example: "  graven key rotate >ledger.vkey\n  graven key handover --out handover.proof",
		Args:    cli.Args(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error {
			ctx := cmd.Context()
			return target.WithDocumentsOfAnyKey(ctx, a, false, func(v target.Documents) error {
				vkeys, err := v.Rotate(ctx)
				if err != nil {
					return err
				}
				remindOfWitnesses(a, v.Witnesses(ctx))
				defer target.NoteNewKeys(a)
				return newKeys(a, vkeys)
			})
		},
	}
}

// newKeys prints keys as graven key does.
func newKeys(a *cli.App, vkeys []string) error {
	a.Talk("These keys are in force from now on. Anyone who knows of the change will reject new signatures by the old log key.")
	a.Talk("Give the new verifier key to everyone who verifies your proofs, or send them the proof from graven key handover.")
	return a.Print(map[string]any{"log": vkeys[0], "cosigners": vkeys[1:]}, func(w io.Writer) { fmt.Fprintln(w, strings.Join(vkeys, "\n")) })
}

func keyHandoverCommand(a *cli.App) *cobra.Command {
	var out string
	var armor bool
	cmd := &cobra.Command{
		Use:   "handover [--armor] [--out FILE]",
		Short: "Prove the log's current key to anyone who has an older one",
		Long: "Write a proof that leads from any earlier key of the log to its current key. Given this proof and an\n" +
			"old key, \"graven verify\" prints the current key. You can also pass the proof with --handover when\n" +
			"you verify another proof. A server publishes it at /log/VAULT/handover.",
		Example: "  graven key handover --out handover.proof\n  graven verify today.proof --vkey @old.vkey --handover handover.proof",
		Args:    cli.Args(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error {
			return target.WithDocuments(cmd.Context(), a, true, func(v target.Documents) error {
				file, head, err := v.Handover(cmd.Context())
				if err != nil {
					return err
				}
				if armor {
					file = saved.Armor(file)
				}
				if out != "" {
					if err := cli.WriteFile(cmd.Context(), out, cli.BytesTo(file)); err != nil {
						return err
					}
				}
				return printProof(a, file, head, nil, out)
			})
		},
	}
	cmd.Flags().StringVar(&out, "out", "", "write to this file instead of standard output")
	armorFlag(cmd, &armor)
	return cmd
}

func authorityCommand(a *cli.App) *cobra.Command {
	show := func(cmd *cobra.Command, argv []string) error { return showAuthority(cmd.Context(), a, argv) }
	cmd := &cobra.Command{
		Use:     "authority [show | propose … | sign … | apply …]",
		Short:   "Show or change who must sign changes to the vault's keys and policy",
		Example: "  graven authority\n  graven authority propose --add alice.vkey --out change.proposal",
		Long: "Show the current authority: the log's keys, the authority keys, and the threshold. The threshold is\n" +
			"the number of authority keys that must sign the next change of the authority or the vault policy. In\n" +
			"a new vault, the log's key is the only authority key.\n\n" +
			"A change takes three steps: propose it, have the old and new authority keys sign it, and apply it.\n" +
			"Signing also works on machines without a store. To change the vault policy in the same way, start\n" +
			"with \"graven policy set --propose\". To replace only the log's keys, use \"graven key rotate\".",
		Args: cli.Args(cobra.NoArgs),
		RunE: show,
	}
	cmd.AddCommand(&cobra.Command{
		Use:     "show [PROPOSAL]",
		Short:   "Show the current authority, or a proposal and who has signed it",
		Example: "  graven authority show\n  graven authority show change.proposal",
		Args:    cli.Args(cobra.MaximumNArgs(1)),
		RunE:    show,
	}, authorityProposeCommand(a), &cobra.Command{
		Use:   "sign PROPOSAL --sign KEYFILE",
		Short: "Sign a proposal, without a store",
		Long: "Sign a proposal with the signing key in KEYFILE. No store or network is needed. KEYFILE can also\n" +
			"be a reference to a key in a device, from \"graven keygen --from\".\n\n" +
			"First review the proposal with \"graven authority show PROPOSAL\". Check that its vault id matches the\n" +
			"one from \"graven status\", because the vault's name is not covered by the signature.",
		Example: "  graven authority sign next.proposal --sign safe.skey",
		Args:    cli.Args(cobra.ExactArgs(1)),
		RunE: func(cmd *cobra.Command, argv []string) error {
			if a.Conf.Sign == "" {
				return cli.Usage("--sign KEYFILE is missing: give the signing key that graven keygen --out created")
			}
			p, err := a.ReadProposal(cmd.Context(), argv[0])
			if err == nil {
				err = a.ReadSigner(cmd.Context())
			}
			if err == nil {
				err = p.Sign(a.Signer)
			}
			if err == nil {
				err = cli.WriteFile(cmd.Context(), argv[0], cli.BytesTo(p.Encode()))
			}
			if err != nil {
				return err
			}
			return showProposal(a, p)
		},
	}, &cobra.Command{
		Use:   "apply PROPOSAL…",
		Short: "Apply a proposal that has enough signatures",
		Long: "Apply a proposal, if enough keys have signed it. You can give several copies of one proposal, each\n" +
			"signed by a different key. Signatures by the vault's own keys are added automatically.",
		Example: "  graven authority apply next.proposal",
		Args:    cli.Args(cobra.MinimumNArgs(1)),
		RunE:    func(cmd *cobra.Command, argv []string) error { return applyProposal(cmd.Context(), a, argv) },
	})
	return cmd
}

func authorityProposeCommand(a *cli.App) *cobra.Command {
	var c rules.AuthorityChange
	var out string
	var keys []string
	cmd := &cobra.Command{
		Use:   "propose --out FILE [--new-keys | --key VKEY|@FILE…] [--add VKEY|@FILE]… [--remove KEY|log]… [--threshold N]",
		Short: "Propose a change of the authority, to be signed and applied",
		Long: "Write a proposed change of the authority to FILE. Nothing changes until the proposal is applied.\n\n" +
			"--add makes a key an authority key, and --threshold sets how many authority keys must sign future\n" +
			"changes. --remove takes that role from a key, given as NAME+HHHHHHHH, or as \"log\" for the log's own\n" +
			"key, which still signs checkpoints.\n\n" +
			"--new-keys creates new signing keys for the log and its cosigner. They are stored next to the old\n" +
			"keys until the proposal is applied; a later proposal with --new-keys replaces them.\n\n" +
			"--key names keys that were created elsewhere with \"graven keygen ORIGIN\". Use it for keys in the\n" +
			"folder of a signer, and for a vault that has lost its keys; see \"graven adopt --authority\".",
		Example: "  graven keygen safe --out safe.skey >safe.vkey\n" +
			"  graven authority propose --add @safe.vkey --remove log --out next.proposal",
		Args: cli.Args(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if out == "" {
				return cli.Usage("--out FILE is missing: name the file to write the proposal to")
			}
			if c.NewKeys && len(keys) > 0 {
				return cli.Usage("--new-keys and --key cannot be used together")
			}
			for _, key := range keys {
				key, err := a.ReadVKey(cmd.Context(), key, proof.TypeEd25519, proof.TypeMLDSA44)
				if err != nil {
					return err
				}
				k, err := proof.ParseVKey(key)
				if err != nil {
					return cli.Usage("--key: %w", err)
				}
				role := &c.LogKey
				if k.Type() == proof.TypeMLDSA44 {
					role = &c.CosignerKey
				}
				if *role != "" && *role != key {
					return cli.Usage("--key %s: an earlier --key has the same role; give one Ed25519 key for the log, and at most one ML-DSA-44 key", k.KeyName())
				}
				*role = key
			}
			for i, key := range c.Add {
				var err error
				if c.Add[i], err = a.ReadVKey(cmd.Context(), key, proof.TypeEd25519, proof.TypeMLDSA44); err != nil {
					return err
				}
			}
			return target.WithDocuments(cmd.Context(), a, !c.NewKeys, func(v target.Documents) error {
				now, _, err := v.Authority(cmd.Context())
				if err != nil {
					return err
				}
				for i, key := range c.Remove {
					if key == record.RoleLog && logKeyOf(&now) != "" {
						c.Remove[i] = record.KeyIDOf(logKeyOf(&now))
					}
				}
				p, err := v.ProposeAuthority(cmd.Context(), c)
				if err != nil {
					return err
				}
				return proposed(cmd.Context(), a, p, out)
			})
		},
	}
	f := cmd.Flags()
	f.StringVar(&out, "out", "", "write the proposal to this file")
	f.BoolVar(&c.NewKeys, "new-keys", false, "create new signing keys for the log and its cosigner")
	f.StringArrayVar(&keys, "key", nil, "verifier key, or @FILE, of a new key for the log (Ed25519) or its cosigner (ML-DSA-44)")
	f.StringArrayVar(&c.Add, "add", nil, "verifier key, or @FILE, to add as an authority key")
	f.StringArrayVar(&c.Remove, "remove", nil, "authority key to remove: NAME+HHHHHHHH, or log for the log's own key")
	f.Uint64Var(&c.Threshold, "threshold", 0, "number of authority keys that must sign (0 keeps the current number)")
	return cmd
}

// proposed writes a proposal to its file.
func proposed(ctx context.Context, a *cli.App, p *proof.Proposal, out string) error {
	if err := cli.WriteFile(ctx, out, cli.BytesTo(p.Encode())); err != nil {
		return err
	}
	a.Talk("%s: have the holders of any keys that are not on this machine sign it (graven authority sign FILE --sign KEYFILE), then run: %s", cli.OneLine(out), notice.Run("graven authority apply %s", cli.Quote(cli.OneLine(out))))
	return showProposal(a, p)
}

func applyProposal(ctx context.Context, a *cli.App, names []string) error {
	p, err := a.ReadProposal(ctx, names[0])
	if err != nil {
		return err
	}
	for _, name := range names[1:] {
		other, err := a.ReadProposal(ctx, name)
		if err == nil {
			err = cli.InFile(name, p.Join(other))
		}
		if err != nil {
			return err
		}
	}
	return target.WithDocumentsToEnact(ctx, a, p, func(v target.Documents) error {
		before, _, err := v.Authority(ctx)
		if err != nil {
			return err
		}
		r, err := v.Enact(ctx, p)
		if errors.Is(err, base.ErrRefused) && p.Kind == record.KindAuthority {
			return cli.WithHint(err, "A change of the authority must be signed with each old and new log key that the signer holds.")
		}
		if err != nil {
			return err
		}
		if next, err := record.ParseAuthority(p.Text); err == nil && !slices.Equal(target.KeysOf(next), target.KeysOf(&before)) {
			if logKeyOf(next) != logKeyOf(&before) {
				remindOfWitnesses(a, v.Witnesses(ctx))
			}
			target.NoteNewKeys(a)
		}
		return a.Receipt(r, func() string { return "applied the " + p.Kind + " proposal" })
	})
}

func showAuthority(ctx context.Context, a *cli.App, argv []string) error {
	if len(argv) > 0 {
		p, err := a.ReadProposal(ctx, argv[0])
		if err != nil {
			return err
		}
		return showProposal(a, p)
	}
	return target.WithDocuments(ctx, a, true, func(v target.Documents) error {
		doc, number, err := v.Authority(ctx)
		if err != nil {
			return err
		}
		text, err := doc.Append(nil)
		if err != nil {
			return fmt.Errorf("authority %d: %w: a newer version of Graven wrote it", number, base.ErrUnsupported)
		}
		earlier, err := v.Predecessors(ctx)
		if err != nil {
			return err
		}
		return a.Print(cli.WithPredecessors(map[string]any{"number": number, "authority": json.RawMessage(text)}, earlier), func(w io.Writer) {
			fmt.Fprintf(w, "authority  %d\n", number)
			printAuthority(w, &doc)
			cli.PrintPredecessors(w, earlier...)
		})
	})
}

// logKeyOf is empty for a document of a newer version.
func logKeyOf(doc *record.Authority) string {
	return strings.Join(proof.KeysOf(doc, record.RoleLog), "")
}

func printAuthority(w io.Writer, doc *record.Authority) {
	for i := range doc.Keys {
		k := &doc.Keys[i]
		fmt.Fprintf(w, "%-10s %s\n", strings.Join(k.Roles, "+"), cli.OneLine(formatVKey(k.VKey)))
	}
	fmt.Fprintf(w, "threshold  %d: the number of authority keys that must sign the next change\n", doc.Threshold)
}

// showProposal says what a proposal is to put into force. Its signatures are verified where
// it is applied. They are for the vault's id: whoever made the file could write any name behind it.
func showProposal(a *cli.App, p *proof.Proposal) error {
	var keys []string
	for _, s := range p.Sigs {
		keys = append(keys, s.Key)
	}
	out := map[string]any{"vault": p.Vault.String(), "origin": p.Origin, "kind": p.Kind, "number": p.Number, "document": json.RawMessage(p.Text), "signed": keys}
	return a.Print(out, func(w io.Writer) {
		fmt.Fprintf(w, "proposed   %s %d\nvault      %v, here called %s\n", p.Kind, p.Number, p.Vault, cli.OneLine(p.Origin))
		if doc, err := record.ParseAuthority(p.Text); err == nil {
			printAuthority(w, doc)
			if doc.Predecessor != nil {
				cli.PrintPredecessors(w, *doc.Predecessor)
			}
		} else {
			fmt.Fprintf(w, "document   %s\n", cli.OneLine(string(p.Text)))
		}
		for _, key := range keys {
			fmt.Fprintf(w, "signed by  %s\n", cli.OneLine(key))
		}
	})
}

// follow lets a verifier know the log by the key that a handover leads to.
func follow(ctx context.Context, a *cli.App, v *proof.Verifier, name string) (*proof.Verifier, error) {
	return cli.ReadProof(ctx, a, name, v.Follow)
}
