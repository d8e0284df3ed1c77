package lanecmd

// This file has the commands that run on a device.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/target"
	"graven/internal/copy/delta"
	"graven/internal/copy/transport"
	"graven/internal/engine/base"
	"graven/internal/engine/store"
	"graven/internal/engine/vault"
	"graven/internal/format/notice"
	"graven/internal/format/proof"
	"graven/internal/lanes"
	"graven/internal/local"
)

const homeHelp = "HOME is one of:\n\n" +
	"  DIR           A store, which may be in use.\n" +
	"  https://HOST  A server, or https://HOST/log/VAULT. It requires the audit role; pass --token-file.\n" +
	"  files:DIR     A folder that you carry between machines. A DIR that holds no store means the same."

func initCommand(a *cli.App) *cobra.Command {
	var from, name string
	cmd := &cobra.Command{
		Use:   "init --home HOME [--name NAME] [--vkey VKEY|@FILE]",
		Short: "Create a lane on this device",
		Long: "Copy home's vault (--vault, default main) into --store, create a lane next to that copy, and print the\n" +
			"lane's verifier key. If the command is interrupted, run it again. Never copy a lane's store to a second\n" +
			"device: create a lane for each.\n\n" + homeHelp + "\n\n" +
			"Fill a carried folder at home with \"graven sync HOME files:DIR\". --vkey is the verifier key that home\n" +
			"must have. Without it, the lane trusts the key that it finds.",
		Example: "  graven --store laptop lane init --home /srv/ledger >laptop.vkey\n" +
			"  graven --store laptop lane init --home https://ledger.example --token-file token --vkey @ledger.vkey",
		Args: cli.Args(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if from == "" {
				return cli.Usage("--home is required: a store, a server's URL, or a carried folder")
			}
			if err := cli.RefuseEmpty(cmd, "name", "vkey"); err != nil {
				return err
			}
			return advise(initLane(cmd.Context(), a, from, cmp.Or(name, nameAfter(a.Conf.Store))))
		},
	}
	cmd.Flags().StringVar(&from, "home", "", "home's store, URL or carried folder")
	cmd.Flags().StringVar(&name, "name", "", "what home calls this lane (default: the name of the store's directory)")
	return cmd
}

// nameAfter derives a lane's name from its directory.
func nameAfter(dir string) string {
	abs, _ := filepath.Abs(dir) // without it, the name is the fallback
	if name := strings.ToLower(filepath.Base(abs)); base.CheckName(name) == nil {
		return name
	}
	return "lane"
}

// readKey reads the value of a flag that may name a verifier key.
func readKey(ctx context.Context, a *cli.App, flag, text string) (string, error) {
	if text == "" {
		return "", nil
	}
	key, err := a.ReadVKey(ctx, text, proof.TypeEd25519)
	if err != nil {
		return "", err
	}
	if _, err := proof.NewVerifier(key); err != nil {
		return "", cli.Usage("%s: %w", flag, err)
	}
	return key, nil
}

func initLane(ctx context.Context, a *cli.App, where, name string) (err error) {
	dir, vault := a.Conf.Store, a.Conf.Vault
	from, err := parsePlace(where)
	if err != nil {
		return err
	}
	homeKey, err := readKey(ctx, a, "--vkey", a.Conf.LogKey)
	if err != nil {
		return err
	}
	if err := cmp.Or(base.CheckName(name), base.CheckName(lanes.HomeName(vault)), cli.Apart("--store", dir, from.store), target.OfNoCluster(dir)); err != nil {
		return err
	}
	o, err := target.WithKeys(ctx, a, base.Options{LockWait: a.LockWait(), SnapshotCommits: -1, SnapshotEvery: -1})
	if err != nil {
		return err
	}
	undo := cli.Undoing(dir)
	defer func() { undo(err) }()
	s, err := local.OpenForSync(ctx, dir, o)
	if err != nil {
		return err
	}
	return closing(s, func() error {
		l, err := createLane(ctx, a, s, from, lanes.Identity{Name: name, HomeKey: homeKey, Where: from.String(), HomeVault: cmp.Or(from.vault, vault)})
		if err != nil {
			return err
		}
		if homeKey == "" {
			a.Talk("Home's verifier key was taken on trust: %s", l.HomeKey)
		}
		a.Talk("Created lane %s in %s, with home up to record %d. The lane's verifier key is:", name, dir, l.Mirror.View().Seq())
		return a.Print(map[string]string{"lane": name, "id": l.ID(), "key": l.Key, "home_key": l.HomeKey}, func(w io.Writer) { fmt.Fprintln(w, l.Key) })
	})
}

// createLane copies home first, so that an interruption never leaves a lane without its copy.
func createLane(ctx context.Context, a *cli.App, s *store.Store, from place, id lanes.Identity) (*lanes.Lane, error) {
	vault := a.Conf.Vault
	v, err := s.Vault(ctx, vault)
	if err == nil {
		err = lanes.CheckEmpty(v)
	}
	if errors.Is(err, base.ErrVaultExists) {
		return nil, cli.WithHint(err, "Choose a new directory with --store DIR. To update an existing lane, run: ", notice.Run("graven lane refresh"))
	} else if err != nil && !errors.Is(err, base.ErrNoVault) {
		return nil, err
	}
	home, err := copyHome(ctx, a, s, from, id)
	if err == nil && v == nil {
		v, err = s.CreateVault(ctx, base.CreateOptions{Vault: vault})
	}
	if err != nil {
		return nil, err
	}
	return lanes.Create(ctx, v, home, id)
}

// copyHome makes the copy of home for a new lane, or resumes it. It removes a new copy that cannot serve as a home.
func copyHome(ctx context.Context, a *cli.App, s *store.Store, from place, id lanes.Identity) (*vault.Vault, error) {
	name := lanes.HomeName(a.Conf.Vault)
	folder := filepath.Join(a.Conf.Store, "vaults", name)
	_, err := os.Lstat(folder)
	isNew := errors.Is(err, fs.ErrNotExist)
	if err := pullHome(ctx, a, from, id.HomeVault, nil, delta.NewMirror(s, name, delta.Options{VKey: id.HomeKey, Where: id.Where})); err != nil {
		if !isNew && errors.Is(err, base.ErrConflict) {
			err = cli.WithHint(err, fmt.Sprintf("If an interrupted lane init for another home has left %s, remove that directory. Otherwise choose a new one with --store DIR.", cli.OneLine(folder)))
		}
		return nil, fmt.Errorf("copying home: %w", err)
	}
	home, err := s.Vault(ctx, name)
	if err != nil {
		return nil, err
	}
	if err = lanes.CheckCanBeHome(home); err != nil && isNew {
		return nil, errors.Join(err, s.Release(name), os.RemoveAll(folder))
	}
	return home, err
}

func notALane(v *vault.Vault, store string) error {
	return cli.Usage("vault %q of %s is not a lane; run this command on the device, or create a lane with %w", v.Name(), store, notice.Run("graven lane init"))
}

// withIdentity runs fn in the store of a lane, whose copy of home may be missing.
func withIdentity(ctx context.Context, a *cli.App, fn func(*store.Store, *vault.Vault, *lanes.Identity) error) error {
	return target.WithVaultInStore(ctx, a, false, func(v target.Stored) error {
		if !lanes.IsLane(v.Vault) {
			return notALane(v.Vault, a.Conf.Store)
		}
		id, err := lanes.Identify(v.Vault.View())
		if err != nil {
			return err
		}
		return fn(v.Store, v.Vault, id)
	})
}

func refreshCommand(a *cli.App) *cobra.Command {
	var where, vkey string
	cmd := &cobra.Command{
		Use:   "refresh [--home HOME] [--vkey VKEY|@FILE]",
		Short: "Update this device's copy of home",
		Long: "Copy home's new records to this device. The lane's writes that home has merged then stop being\n" +
			"provisional, and those that became conflicts give way to home's version.\n\n" + homeHelp + "\n\n" +
			"The default is the HOME of \"graven lane init\". --home applies to one refresh, and must be the same vault.",
		Example: "  graven --store laptop lane refresh\n  graven --store laptop lane refresh --home files:/media/usb",
		Args:    cli.Args(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error {
			ctx := cmd.Context()
			if err := cli.RefuseEmpty(cmd, "home", "vkey"); err != nil {
				return err
			}
			given, err := readKey(ctx, a, "--vkey", vkey)
			if err != nil {
				return err
			}
			return withIdentity(ctx, a, func(s *store.Store, v *vault.Vault, id *lanes.Identity) error {
				from, err := parsePlace(cmp.Or(where, id.Where))
				if err != nil {
					return adviseRefresh(a, err, where == "")
				}
				mirror := delta.NewMirror(s, lanes.HomeName(v.Name()), delta.Options{VKey: cmp.Or(given, requiredHomeKey(ctx, s, v, id)), Where: from.String()})
				if err := pullHome(ctx, a, from, cmp.Or(from.vault, id.HomeVault), id, mirror); err != nil {
					return adviseRefresh(a, fmt.Errorf("copying home: %w", err), where == "" && from.folder == "")
				}
				l, err := lanes.Open(ctx, s, v)
				if err != nil {
					return err
				}
				return deviceStatus(a, l, from.String())
			})
		},
	}
	cmd.Flags().StringVar(&where, "home", "", "home's store, URL or carried folder (default: the one given to lane init)")
	cmd.Flags().StringVar(&vkey, "vkey", "", "home's new verifier key, or @FILE, to follow it to a new origin after a loss")
	return cmd
}

// requiredHomeKey is empty once the copy of home has followed it to a new origin. The copy then knows the key itself.
func requiredHomeKey(ctx context.Context, s *store.Store, v *vault.Vault, id *lanes.Identity) string {
	origin, _, _ := strings.Cut(id.HomeKey, "+")
	if all := s.Origins(ctx, lanes.HomeName(v.Name())); len(all) > 1 && slices.Contains(all[:len(all)-1], origin) {
		return ""
	}
	return id.HomeKey
}

// adviseRefresh gives advice for an error of refresh. usual is set if the place that failed is the one from lane init.
func adviseRefresh(a *cli.App, err error, usual bool) error {
	const restored = "If home was restored from a backup, this lane cannot be refreshed again. Merge it at home, and then create a new lane."
	switch code := cli.Code(err); {
	case errors.Is(err, base.ErrFork):
		return cli.WithHint(err, restored+"\nOtherwise home's key has signed two histories. Keep this store as evidence.")
	case errors.Is(err, base.ErrLost):
		return cli.WithHint(err, "That copy of home is older than the one on this device. Use a newer one with --home.\n"+restored)
	case usual && (code == cli.ExitUnavailable || code == cli.ExitNotFound):
		return cli.WithHint(err, notice.Of(a.Hint(err), "\nTo reach home at another place, such as another node of its cluster, add --home HOME.").Map(strings.TrimSpace))
	}
	return advise(err)
}

func sendCommand(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use:   "send files:DIR",
		Short: "Write this lane to a folder that you carry home",
		Long: "Write the lane's new records to a folder, such as on a USB drive. At home, \"graven lane merge files:DIR\"\n" +
			"merges them, and leaves home's new records in the folder for \"graven lane refresh --home files:DIR\".\n" +
			"The folder holds values unencrypted. Several lanes can share it.",
		Example: "  graven --store laptop lane send files:/media/usb",
		Args:    cli.Args(cobra.ExactArgs(1)),
		RunE: func(cmd *cobra.Command, argv []string) error {
			ctx := cmd.Context()
			to, err := parsePlace(argv[0])
			if err != nil {
				return err
			}
			if to.folder == "" {
				return cli.Usage("%s is not a carried folder; if home can be reached, merge the lane directly with %w", argv[0], notice.Run("graven lane merge LANE --store HOME"))
			}
			return withIdentity(ctx, a, func(s *store.Store, v *vault.Vault, id *lanes.Identity) error {
				// This takes what an earlier merge has left in the folder, and leaves the position of the copy.
				mirror := delta.NewMirror(s, lanes.HomeName(v.Name()), delta.Options{VKey: requiredHomeKey(ctx, s, v, id), Where: to.String()})
				if _, err := deliver(ctx, returnTrip(to.folder, id.ID()), mirror); err != nil {
					a.Talk("note: the copy of home was not updated from the folder: %s", cli.OneLine(err.Error()))
				}
				r, err := transport.Sync(ctx, delta.SourceOf(v), transport.Folder{Dir: to.folder, Name: lanes.MirrorName(id.ID(), id.Home)}, transport.Options{})
				if errors.Is(err, base.ErrFork) {
					return cli.WithHint(err, "Home has received another copy of this lane. ", target.ForkedLaneHint)
				} else if err != nil {
					return adviseCopy(err)
				}
				return a.Print(map[string]any{"lane": id.Name, "bytes": r.Carried}, func(w io.Writer) {
					fmt.Fprintf(w, "%s: %s written\n", id.Name, cli.FormatBytes(r.Carried))
				})
			})
		},
	}
}
