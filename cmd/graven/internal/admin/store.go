package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/spf13/cobra"

	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/target"
	"graven/internal/copy/keybackup"
	"graven/internal/copy/keybackup/recovery"
	"graven/internal/engine/base"
	"graven/internal/engine/store"
	"graven/internal/format/notice"
	"graven/internal/local"
	"graven/internal/maintenance/check"
	"graven/internal/server/reads"
)

func initCommand(a *cli.App) *cobra.Command {
	var origin string
	var ifMissing bool
	var recoveryKeys []string
	cmd := &cobra.Command{
		Use:   "init [--recovery-key FILE] [--origin ORIGIN] [--if-missing]",
		Short: "Create a store with its first vault",
		Long: "Create a store in --store with its first vault (--vault, default main), and print the log's verifier\n" +
			"key. The directory must be new or empty, and not inside another store or backup.\n\n" +
			"Anyone who verifies your proofs needs the verifier key. Send it through a channel that you both\n" +
			"trust.\n\n" +
			"With --recovery-key, the store remembers that public key, and \"graven backup DIR\" saves all that a\n" +
			"restore needs. You can also give the key later, to the first backup.\n\n" +
			"The vault's keys are stored under meta/keys in its folder, and the signing keys stay there. With\n" +
			"--passphrase-file, they are encrypted before they are first written to disk. With --signer-socket\n" +
			"and --origin, the vault uses the signer's unused keys of that name instead.",
		Example: "  graven init >log.vkey\n\n" +
			"  # With a recovery key for backups, in another directory, and with a public name:\n" +
			"  " + recovery.Keygen + "\n" +
			"  graven init --recovery-key recovery.pub --store /srv/ledger --origin ledger.example.com/main",
		Args: cli.ArgsWithHint(cobra.NoArgs, "To choose the store's directory, use: ", notice.Run("graven init --store DIR")),
		RunE: func(cmd *cobra.Command, _ []string) (err error) {
			if err := cli.Apart("--store", a.Conf.Store, ""); err != nil {
				return err
			}
			var to keybackup.Recipients
			if len(recoveryKeys) > 0 {
				if to, err = target.RecoveryRecipients(cmd.Context(), recoveryKeys); err != nil {
					return err
				}
			}
			o, err := target.WithKeys(cmd.Context(), a, base.Options{})
			if err != nil {
				return err
			}
			if !ifMissing || cli.Kept(a.Conf.Store) == "" {
				if err := target.CheckSigner(cmd.Context(), a, origin, cmd.Flags().Changed("signer-socket")); err != nil {
					return err
				}
			}
			s, err := local.Create(cmd.Context(), a.Conf.Store, base.CreateOptions{Vault: a.Conf.Vault, Origin: origin}, o)
			if ifMissing && errors.Is(err, base.ErrStoreExists) {
				a.Talk("%s already holds a store; nothing was changed.", a.Conf.Store)
				return cmp.Or(target.CompareStore(cmd.Context(), a), compareRecoveryKey(cmd.Context(), a, to), compareProtections(cmd, a, o, origin))
			} else if err != nil {
				return err
			}
			defer func() { err = errors.Join(err, s.Close()) }()
			v, err := s.Vault(cmd.Context(), a.Conf.Vault)
			if err != nil {
				return err
			}
			if a.Conf.LogKey != "" && a.Conf.LogKeySetting == "" {
				a.Talk("note: --vkey has no effect on a new vault, which has a new key")
			}
			if err := welcome(a, a.Conf.Store, target.Made{Vault: v.Name(), ID: v.ID().String(), Origin: v.Origin(), Keys: v.VKeys()}); err != nil || len(recoveryKeys) == 0 {
				return err
			}
			if err := target.RememberRecoveryKey(a, s, to); err != nil {
				return cli.WithHint(err, "The store was created. ", giveRecoveryKey)
			}
			return nil
		},
	}
	cmd.Flags().StringArrayVar(&recoveryKeys, "recovery-key", nil, "file with the public recovery key to which graven backup encrypts the store's keys; can be repeated")
	cmd.Flags().StringVar(&origin, "origin", "", "public name of the log, its C2SP origin (default graven.local/<vault id>)")
	cmd.Flags().BoolVar(&ifMissing, "if-missing", false, "succeed without changing anything if the store already exists, with the vault, origin and keys that are asked for")
	return cmd
}

var giveRecoveryKey = notice.Of("Give it the recovery key with: ", notice.Run("graven backup DIR --recovery-key PUBLIC_KEY_FILE"))

// compareRecoveryKey fails if a store that exists does not know the recovery keys that were given, if any.
func compareRecoveryKey(ctx context.Context, a *cli.App, given keybackup.Recipients) error {
	if len(given.PublicKeys()) == 0 {
		return nil
	}
	return target.WithStoreNotes(ctx, a, func(s *store.Store) error {
		known, err := keybackup.Known(s)
		if err != nil || slices.ContainsFunc(given.PublicKeys(), func(key string) bool { return !slices.Contains(known.PublicKeys(), key) }) {
			return cli.WithHint(fmt.Errorf("%w: the store does not use this --recovery-key", base.ErrConflict), giveRecoveryKey)
		}
		return nil
	})
}

// welcome says what was made, and what to keep.
func welcome(a *cli.App, where string, v target.Made) error {
	a.Talk("Created vault %q in %s.", v.Vault, where)
	if cli.IsTerminal(a.Out) {
		a.Talk("Anyone who verifies your proofs needs this verifier key. Send it through a channel that you both trust:")
	} else {
		a.Talk("Its verifier key went to standard output. Anyone who verifies your proofs needs it, so send it through a channel that you both trust.")
	}
	return a.Print(v, func(w io.Writer) { fmt.Fprintln(w, v.Keys[0]) })
}

func vaultCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "vault [list | create NAME | close NAME | remove NAME]",
		Short: "List, create, close or remove vaults",
		Long: "A store holds one or more vaults. Each vault has its own log, values and signing keys. Other\n" +
			"commands choose a vault with --vault.",
		Example: "  graven vault create finance\n" +
			"  graven put invoices/17 invoice.pdf --vault finance",
		Args:        cli.Args(cobra.NoArgs),
		Annotations: cli.CSVAnnotation(),
		RunE:        func(cmd *cobra.Command, _ []string) error { return listVaults(cmd.Context(), a) },
	}
	cmd.AddCommand(&cobra.Command{
		Use:         "list",
		Short:       "List the store's vaults",
		Example:     "  graven vault list",
		Args:        cli.Args(cobra.NoArgs),
		Annotations: cli.CSVAnnotation(),
		RunE:        func(cmd *cobra.Command, _ []string) error { return listVaults(cmd.Context(), a) },
	})
	var origin string
	create := &cobra.Command{
		Use:     "create NAME [--origin ORIGIN]",
		Short:   "Create another vault in the store",
		Example: "  graven vault create hr >hr.vkey",
		Args:    cli.Args(cobra.ExactArgs(1)),
		RunE: func(cmd *cobra.Command, argv []string) error {
			if argv[0] == "" {
				return cli.Usage("a vault needs a name")
			}
			if err := target.CompareAll(cmd.Context(), a); err != nil {
				return err
			}
			if target.Served(a) {
				v, err := target.CreateRemote(cmd.Context(), a, argv[0], origin)
				if err != nil {
					return err
				}
				a.Unverified("the new vault's key")
				return welcome(a, a.Conf.Place().Name, v)
			}
			if err := target.CheckSigner(cmd.Context(), a, origin, cmd.Flags().Changed("signer-socket")); err != nil {
				return err
			}
			return target.WithStore(cmd.Context(), a, false, func(s *store.Store) error {
				if _, is := reads.Of(argv[0]); is {
					return cli.Usage("vault %q: names that end with %s are reserved for read ledgers, which the server creates", argv[0], reads.Suffix)
				}
				v, err := s.CreateVault(cmd.Context(), base.CreateOptions{Vault: argv[0], Origin: origin})
				if err != nil {
					return err
				}
				return welcome(a, a.Conf.Store, target.Made{Vault: v.Name(), ID: v.ID().String(), Origin: v.Origin(), Keys: v.VKeys()})
			})
		},
	}
	create.Flags().StringVar(&origin, "origin", "", "public name of the log, its C2SP origin (default graven.local/<vault id>)")
	cmd.AddCommand(create)
	for _, c := range cmd.Commands() {
		c.DisableFlagsInUseLine = true
	}
	return cmd
}

func listVaults(ctx context.Context, a *cli.App) error {
	if err := target.CompareAll(ctx, a); err != nil {
		return err
	}
	list, err := target.Vaults(ctx, a)
	if err != nil {
		return err
	}
	a.Unverified("the list of vaults")
	list.Tell(a)
	l := a.Listing("vault")
	for _, name := range list.Names {
		item := struct {
			Vault string `json:"vault"`
		}{name}
		if err := l.Print(item, func(w io.Writer) { fmt.Fprintln(w, name) }, name); err != nil {
			return err
		}
	}
	return errors.Join(l.End(nil), list.Gap)
}

func checkpointCommand(a *cli.App) *cobra.Command {
	var cosigned bool
	cmd := &cobra.Command{
		Use:   "checkpoint [--cosigned]",
		Short: "Print the newest checkpoint: the log's signed size and root hash",
		Long: "Print the newest checkpoint: a signed note with the log's origin, its number of records and its root\n" +
			"hash. Keep a checkpoint to check later that those records have not changed; see \"graven prove\n" +
			"--consistency\".",
		Example: "  graven checkpoint >my.checkpoint",
		Args:    cli.Args(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error {
			return target.WithView(cmd.Context(), a, "", func(w target.View) error {
				if cosigned {
					var err error
					if w, err = w.Cosigned(); err != nil {
						return err
					}
				}
				out := struct {
					Origin string `json:"origin"`
					Size   uint64 `json:"size"`
					Root   string `json:"root"`
					Note   string `json:"note"`
				}{w.Head().Origin, w.Head().Size, w.Head().Root.String(), string(w.Checkpoint())}
				return a.Print(out, func(o io.Writer) { fmt.Fprintf(o, "%s", w.Checkpoint()) })
			})
		},
	}
	cmd.Flags().BoolVar(&cosigned, "cosigned", false, "include the cosignatures of the vault's ML-DSA-44 key and of its witnesses")
	return cmd
}

func rebuildCommand(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use:     "rebuild",
		Short:   "Rebuild derived files from the log and blocks",
		Example: "  graven rebuild",
		Long: "Check everything, as \"graven check\" does, then rebuild each derived file that is missing or differs\n" +
			"from what the log and blocks imply. Derived files are the tiles, the index and state, the copies of\n" +
			"documents, the verifier keys, log/current, the checkpoint, README.txt and rescue.sh.\n" +
			"Without --vault, every vault of the store is rebuilt.\n\n" +
			"Each rebuilt file is listed. The replaced files are kept in meta/host/cut, except for tiles, index\n" +
			"and state, which can always be computed from the log. Nothing is rebuilt from a damaged log or\n" +
			"damaged blocks: run \"graven repair\" first.\n\n" +
			"The exit code is 0 if everything is intact or was rebuilt, and 1 if damage remains. See\n" +
			"\"graven help exit-codes\" for the other codes.",
		Args: cli.Args(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := refuseNode(a, replicaAdvice); err != nil {
				return err
			}
			return checkStore(cmd.Context(), a, check.Options{Rebuild: true})
		},
	}
}
