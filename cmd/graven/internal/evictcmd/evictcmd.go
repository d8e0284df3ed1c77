// Package evictcmd implements the commands that move a vault's blocks to its archive and back (docs/operate/archive.md).
//
// Both need the store's lock. A running server evicts by itself, with --evict-above.
package evictcmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/spf13/cobra"

	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/target"
	"graven/internal/copy/archive"
	"graven/internal/copy/archive/s3bucket"
	"graven/internal/copy/backup"
	"graven/internal/engine/base"
	"graven/internal/engine/store"
	"graven/internal/engine/vault"
	"graven/internal/maintenance/evict"
)

// Commands returns the top-level commands of this package, which run with a's streams and settings.
func Commands(a *cli.App) []*cobra.Command {
	return []*cobra.Command{evictCommand(a), recallCommand(a)}
}

func evictCommand(a *cli.App) *cobra.Command {
	var above cli.Size
	var unlocked bool
	cmd := &cobra.Command{
		Use:   "evict s3://BUCKET/PREFIX --above SIZE [--unlocked]",
		Short: "Move old blocks of values to the archive",
		Long: "Back up the vault to the archive, then remove its oldest sealed blocks of values from this disk until\n" +
			"the rest take at most SIZE. A block goes only after its copy was read back and had the right hash.\n" +
			"Its values are then read from the bucket, with the AWS variables in the environment. Proofs without\n" +
			"values never need the bucket. graven recall brings the blocks back.\n\n" +
			"The bucket then has the only copy. So a block stays unless Object Lock or a legal hold protects it\n" +
			"there. The report says why blocks stay; the exit code is 0 all the same. See \"graven manual archive\".",
		Example: "  graven evict s3://records/ledger --above 100GiB",
		Args:    cli.Args(cobra.ExactArgs(1)),
		RunE: func(cmd *cobra.Command, args []string) error {
			if !above.Given {
				return cli.Usage("--above SIZE is required: how much of the sealed blocks may stay on this disk, such as 100GiB or 0")
			}
			place, err := archive.ParsePlace(args[0])
			if err != nil {
				return err
			}
			client, err := s3bucket.FromEnv(os.Getenv)
			if err != nil {
				return err
			}
			to, ctx := archive.New(client.Bucket(place.Bucket), place, archive.Options{}), cmd.Context()
			return withVault(ctx, a, func(s *store.Store, v *vault.Vault) error {
				return runEviction(ctx, a, s, v, to, evict.Options{Above: above.Bytes, AllowUnlocked: unlocked})
			})
		},
	}
	cmd.Flags().Var(&above, "above", "how much of the vault's sealed blocks of values may stay on this disk, such as 100GiB")
	cmd.Flags().BoolVar(&unlocked, "unlocked", false, "also evict blocks whose copies have neither a lock nor a legal hold")
	return cmd
}

// withVault opens the chosen vault for writing. Unlike a write, this is also allowed for a read ledger.
func withVault(ctx context.Context, a *cli.App, fn func(*store.Store, *vault.Vault) error) error {
	err := target.WithStore(ctx, a, false, func(s *store.Store) error {
		v, err := s.Vault(ctx, a.Conf.Vault)
		if err == nil {
			err = target.CompareKey(ctx, a, s, v)
		}
		if err != nil {
			return err
		}
		return fn(s, v)
	})
	switch {
	case errors.Is(err, archive.ErrNotLocked):
		return cli.WithHint(err, "Nothing was evicted. Use a bucket with Object Lock, and keys with the permissions in \"graven manual archive\".")
	case errors.Is(err, base.ErrDenied):
		return cli.WithHint(err, "Check AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or the profile or role. \"graven manual archive\" lists the permissions that they need.")
	case errors.Is(err, base.ErrLocked):
		return cli.WithHint(err, "Stop the process that has the store open. A running server evicts by itself, with --evict-above.")
	}
	return err
}

func runEviction(ctx context.Context, a *cli.App, s *store.Store, v *vault.Vault, to *archive.Archive, o evict.Options) error {
	evictor, err := evict.New(v)
	if err != nil {
		return err
	}
	archived, incomplete := backUp(ctx, a, s, v, to)
	if !archive.Archived(incomplete) || errors.Is(incomplete, archive.ErrNotLocked) {
		return incomplete
	}
	o.Locate = target.Locator(archived)
	r, err := evictor.Run(ctx, o)
	for _, why := range target.WhyBlocksStay(r, "--unlocked") {
		a.Talk("note: %s", why)
	}
	report := struct {
		Evicted    int   `json:"evicted"`
		Freed      int64 `json:"freed"`
		Local      int64 `json:"local"`
		Unarchived int   `json:"unarchived"`
		Unlocked   int   `json:"unlocked"`
		Staying    int   `json:"staying"`
	}(r)
	return errors.Join(incomplete, err, a.Print(report, func(w io.Writer) {
		fmt.Fprintf(w, "evicted=%d freed=%d local=%d\n", r.Evicted, r.Freed, r.Local)
	}))
}

func backUp(ctx context.Context, a *cli.App, s *store.Store, v *vault.Vault, to *archive.Archive) (*archive.Vault, error) {
	list, err := target.VaultsIn(ctx, s, a.Conf.Store) // complete, because the store of a node does not open for writing
	if err != nil {
		return nil, err
	}
	ids := map[string]string{}
	for _, name := range list.Names {
		ids[name] = s.Identify(name).ID
	}
	vaults, err := to.Begin(ctx, []string{v.Name()}, ids)
	if err != nil {
		return nil, err
	}
	report, err := vaults[v.Name()].Backup(ctx, archive.Source(v), backup.Options{})
	for _, note := range report.Notes {
		a.Talk("note: %s", note.Map(cli.OneLine))
	}
	return vaults[v.Name()], err
}

func recallCommand(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use:   "recall",
		Short: "Bring evicted blocks back from the archive",
		Long: "Download every evicted block of the vault, verify it, and put it back on this disk. The archive is not\n" +
			"changed. It is reached with the AWS variables in the environment. If the command is interrupted or\n" +
			"the disk fills up, nothing is lost; run it again for the rest. See \"graven manual archive\".",
		Example: "  graven recall\n  graven recall --vault finance",
		Args:    cli.Args(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error {
			return withVault(cmd.Context(), a, func(s *store.Store, v *vault.Vault) error {
				if list, _ := target.VaultsIn(cmd.Context(), s, a.Conf.Store); len(list.Names) > 1 && !a.Conf.VaultGiven { // without the list there is only no note
					a.Talk("note: this recalls only vault %q of %d; use --vault for each of the others", v.Name(), len(list.Names))
				}
				blocks, size, err := evict.Recall(cmd.Context(), v)
				report := struct {
					Recalled int   `json:"recalled"`
					Bytes    int64 `json:"bytes"`
				}{blocks, size}
				return errors.Join(err, a.Print(report, func(w io.Writer) { fmt.Fprintf(w, "recalled=%d bytes=%d\n", blocks, size) }))
			})
		},
	}
}
