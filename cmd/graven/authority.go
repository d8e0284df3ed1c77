package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"

	"github.com/spf13/cobra"

	"graven"
	"graven/cosign"
	"graven/proof"
	"graven/record"
)

func (a *app) keyRotateCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "rotate",
		Short: "Give the log and its cosigner new keys",
		Long: "Make new keys for the log and its cosigner, and put them into force with a record that the old ones sign. From the\n" +
			"checkpoint over that record on the new log key signs; the old signing keys are removed. With --server a running\n" +
			"server does so, and goes on answering meanwhile. Hand the new verifier key over, or let graven key handover prove it\n" +
			"to those who have the old one.",
		Example: "  graven key rotate >ledger.vkey\n  graven key handover --out handover.proof",
		Args:    args(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error {
			ctx := context.WithoutCancel(cmd.Context())
			var answer struct {
				VKeys []string `json:"vkeys"`
			}
			if a.conf.Server != "" {
				if err := a.askNode(ctx, http.MethodPost, "/keys/"+url.PathEscape(a.conf.Vault), nil, &answer); err != nil {
					return err
				}
				if st := (cosign.Status{}); a.askNode(ctx, http.MethodGet, a.witnessesPath(), nil, &st) == nil {
					a.remindOfWitnesses(st)
				}
				return a.newKeys(answer.VKeys)
			}
			return a.withVault(ctx, false, func(v *graven.Vault) error {
				if _, err := v.Rotate(ctx); err != nil {
					return signedBy(err)
				}
				a.remindOfWitnesses(cosign.StatusOf(v))
				return a.newKeys(v.VKeys())
			})
		},
	}
}

// newKeys prints keys as graven key does.
func (a *app) newKeys(vkeys []string) error {
	a.talk("These keys are in force from now on. What the old log key signs counts for nobody who knows that.")
	return a.print(map[string]any{"log": vkeys[0], "cosigners": vkeys[1:]}, func(w io.Writer) { fmt.Fprintln(w, strings.Join(vkeys, "\n")) })
}

func (a *app) keyHandoverCommand() *cobra.Command {
	var out string
	cmd := &cobra.Command{
		Use:   "handover [--out FILE]",
		Short: "Prove to those who have an older key which one the log has now",
		Long: "Make a proof that leads from any key that the log has had to the one that it has now. graven verify takes it with\n" +
			"the old key and says the new one, or with --handover beside another proof. A server has it at /log/VAULT/handover.",
		Example: "  graven key handover --out handover.proof\n  graven verify today.proof --vkey @old.vkey --handover handover.proof",
		Args:    args(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error {
			return a.withVault(cmd.Context(), true, func(v *graven.Vault) error {
				file, err := v.View().ProveHandover()
				if err != nil {
					return err
				}
				if out == "" {
					_, err = a.out.Write(file)
					return err
				}
				return writeFile(cmd.Context(), out, bytesTo(file))
			})
		},
	}
	cmd.Flags().StringVar(&out, "out", "", "write to this file instead of standard output")
	return cmd
}

func (a *app) authorityCommand() *cobra.Command {
	show := func(cmd *cobra.Command, argv []string) error { return a.showAuthority(cmd.Context(), argv) }
	cmd := &cobra.Command{
		Use:   "authority [show | propose … | sign … | apply …]",
		Short: "Show or change whose signatures the vault's documents need",
		Long: "Show the authority in force: the log's keys, and the keys of which so many as the threshold says must sign the next\n" +
			"authority or policy. At first that is the log's key alone. A change is proposed, signed by old and new authority\n" +
			"keys, also on machines that have no store, and applied: see the commands below. Policies go the same way, with\n" +
			"graven policy set --propose. New keys for the log alone: graven key rotate.",
		Args: args(cobra.NoArgs),
		RunE: show,
	}
	cmd.AddCommand(&cobra.Command{
		Use:   "show [PROPOSAL]",
		Short: "Show the authority in force, or what a proposal says and who has signed it",
		Args:  args(cobra.MaximumNArgs(1)),
		RunE:  show,
	}, a.authorityProposeCommand(), &cobra.Command{
		Use:   "sign PROPOSAL --sign KEYFILE",
		Short: "Sign a proposal, without a store",
		Long: "Add the signature of the key in KEYFILE to a proposal. It needs no store and no network. Look first at what it says,\n" +
			"and whether the vault's id is that of graven status; its name is not signed: graven authority show PROPOSAL.",
		Example: "  graven authority sign next.proposal --sign safe.skey",
		Args:    args(cobra.ExactArgs(1)),
		RunE: func(cmd *cobra.Command, argv []string) error {
			if a.conf.Sign == "" {
				return usage("--sign KEYFILE is missing: the signing key that graven keygen --out made")
			}
			p, err := a.readProposal(cmd.Context(), argv[0])
			if err == nil {
				err = a.readSigner()
			}
			if err == nil {
				err = p.Sign(a.signer)
			}
			if err == nil {
				err = writeFile(cmd.Context(), argv[0], bytesTo(p.Encode()))
			}
			if err != nil {
				return err
			}
			return a.showProposal(p)
		},
	}, &cobra.Command{
		Use:   "apply PROPOSAL…",
		Short: "Put a proposed document into force",
		Long: "Put the document of a proposal into force, if enough keys have signed it. Several files are copies of one proposal,\n" +
			"each signed by somebody else. The vault's own keys sign here by themselves.",
		Example: "  graven authority apply next.proposal",
		Args:    args(cobra.MinimumNArgs(1)),
		RunE:    func(cmd *cobra.Command, argv []string) error { return a.applyProposal(cmd.Context(), argv) },
	})
	return cmd
}

func (a *app) authorityProposeCommand() *cobra.Command {
	var c graven.AuthorityChange
	var out string
	var keys []string
	cmd := &cobra.Command{
		Use:   "propose --out FILE [--new-keys | --key VKEY|@FILE…] [--add VKEY|@FILE]… [--remove KEY|log]… [--threshold N]",
		Short: "Write down a change of the authority, to be signed and applied",
		Long: "Write a proposal to FILE. --add lets a key sign the next documents, --remove takes that from one (NAME+HHHHHHHH, or\n" +
			"log for the log's own, which goes on signing checkpoints), --threshold says how many of them must. --new-keys makes\n" +
			"new keys for the log and its cosigner, which wait beside the old ones on this machine until it is applied; another\n" +
			"proposal with new keys takes their place. --key names keys that were made elsewhere, with graven keygen ORIGIN, for a\n" +
			"vault that has lost its own: see graven adopt --authority.",
		Example: "  graven keygen safe --out safe.skey >safe.vkey\n" +
			"  graven authority propose --add @safe.vkey --remove log --out next.proposal",
		Args: args(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if out == "" {
				return usage("--out FILE is missing: the file for the proposal")
			}
			for _, key := range keys {
				key, err := a.readVKey(cmd.Context(), key, proof.TypeEd25519, proof.TypeMLDSA44)
				if err != nil {
					return err
				}
				if k, err := proof.ParseVKey(key); err != nil {
					return usage("--key: %w", err)
				} else if k.Type() == proof.TypeMLDSA44 {
					c.CosignerKey = key
				} else {
					c.LogKey = key
				}
			}
			for i, key := range c.Add {
				var err error
				if c.Add[i], err = a.readVKey(cmd.Context(), key, proof.TypeEd25519, proof.TypeMLDSA44); err != nil {
					return err
				}
			}
			return a.withVault(cmd.Context(), !c.NewKeys, func(v *graven.Vault) error {
				for i, key := range c.Remove {
					if key == record.RoleLog {
						c.Remove[i] = record.KeyIDOf(v.VKeys()[0])
					}
				}
				p, err := v.ProposeAuthority(c)
				if err != nil {
					return err
				}
				return a.proposed(cmd.Context(), p, out)
			})
		},
	}
	f := cmd.Flags()
	f.StringVar(&out, "out", "", "file for the proposal")
	f.BoolVar(&c.NewKeys, "new-keys", false, "new keys for the log and its cosigner")
	f.StringArrayVar(&keys, "key", nil, "verifier key, or @FILE, that the log (Ed25519) or its cosigner (ML-DSA-44) gets")
	f.StringArrayVar(&c.Add, "add", nil, "verifier key, or @FILE, that signs the next documents, too")
	f.StringArrayVar(&c.Remove, "remove", nil, "key that does not any more; log: the log's own")
	f.Uint64Var(&c.Threshold, "threshold", 0, "how many of them must sign (0: as many as now)")
	return cmd
}

// proposed writes a proposal to its file.
func (a *app) proposed(ctx context.Context, p *proof.Proposal, out string) error {
	if err := writeFile(ctx, out, bytesTo(p.Encode())); err != nil {
		return err
	}
	a.talk("%s: let those sign it whose keys are not here (graven authority sign), then: graven authority apply %s", oneLine(out), quote(oneLine(out)))
	return a.showProposal(p)
}

func (a *app) applyProposal(ctx context.Context, names []string) error {
	p, err := a.readProposal(ctx, names[0])
	if err != nil {
		return err
	}
	for _, name := range names[1:] {
		other, err := a.readProposal(ctx, name)
		if err == nil {
			err = p.Join(other)
		}
		if err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
	}
	return a.withVault(ctx, false, func(v *graven.Vault) error {
		old := v.VKeys()[0]
		r, err := v.Enact(context.WithoutCancel(ctx), p)
		if err != nil {
			return signedBy(err)
		}
		if v.VKeys()[0] != old {
			a.remindOfWitnesses(cosign.StatusOf(v))
		}
		return a.receipt(r)
	})
}

// signedBy advises whose document was refused because too few keys have signed it.
func signedBy(err error) error {
	if errors.Is(err, graven.ErrDenied) {
		return &advisedError{err, "See whose signatures it needs with: graven authority. To collect them: graven authority propose, or graven policy set --propose, or graven witnesses set --propose."}
	}
	return err
}

// maxProposal bounds a proposal: a policy has at most 4 MiB.
const maxProposal = 8 << 20

func (a *app) readProposal(ctx context.Context, name string) (*proof.Proposal, error) {
	f, err := openInput(ctx, name)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	text, err := io.ReadAll(io.LimitReader(f, maxProposal))
	if err != nil {
		return nil, err
	}
	p, err := proof.ParseProposal(text)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	return p, nil
}

func (a *app) showAuthority(ctx context.Context, argv []string) error {
	if len(argv) > 0 {
		p, err := a.readProposal(ctx, argv[0])
		if err != nil {
			return err
		}
		return a.showProposal(p)
	}
	return a.withVault(ctx, true, func(v *graven.Vault) error {
		doc, number := v.Authority()
		text, err := doc.Append(nil)
		if err != nil {
			return fmt.Errorf("authority %d: %w: a newer program wrote it", number, graven.ErrUnsupported)
		}
		return a.print(map[string]any{"number": number, "authority": json.RawMessage(text)}, func(w io.Writer) {
			fmt.Fprintf(w, "authority  %d\n", number)
			printAuthority(w, &doc)
		})
	})
}

func printAuthority(w io.Writer, doc *record.Authority) {
	for i := range doc.Keys {
		k := &doc.Keys[i]
		fmt.Fprintf(w, "%-10s %s\n", strings.Join(k.Roles, "+"), oneLine(formatVKey(k.VKey)))
	}
	fmt.Fprintf(w, "threshold  %d: so many keys of authority sign the next document\n", doc.Threshold)
}

// showProposal says what a proposal is to put into force. Its signatures are verified where
// it is applied. They are for the vault's id: whoever made the file could write any name behind it.
func (a *app) showProposal(p *proof.Proposal) error {
	var keys []string
	for _, s := range p.Sigs {
		keys = append(keys, s.Key)
	}
	out := map[string]any{"vault": p.Vault.String(), "origin": p.Origin, "kind": p.Kind, "number": p.Number, "document": json.RawMessage(p.Text), "signed": keys}
	return a.print(out, func(w io.Writer) {
		fmt.Fprintf(w, "proposed   %s %d\nvault      %v, here called %s\n", p.Kind, p.Number, p.Vault, oneLine(p.Origin))
		if doc, err := record.ParseAuthority(p.Text); err == nil {
			printAuthority(w, doc)
		} else {
			fmt.Fprintf(w, "document   %s\n", oneLine(string(p.Text)))
		}
		for _, key := range keys {
			fmt.Fprintf(w, "signed by  %s\n", oneLine(key))
		}
	})
}

// follow lets a verifier know the log by the key that a handover leads to.
func (a *app) follow(ctx context.Context, v *proof.Verifier, name string) (*proof.Verifier, error) {
	file, err := a.readProof(ctx, name)
	if err != nil {
		return nil, err
	}
	next, err := v.Follow(file)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	return next, nil
}
