package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/target"
	"graven/internal/copy/delta"
	"graven/internal/copy/transport"
	"graven/internal/engine/base"
	"graven/internal/engine/store"
	"graven/internal/format/notice"
	"graven/internal/format/proof"
	"graven/internal/local"
	"graven/internal/util/owner"
)

// syncOptions are the flags of sync.
type syncOptions struct {
	key *target.TrustedKey // nil if none was given

	vkey     string
	first    bool   // the vault must have one of the keys
	only     string // the vault; empty: all
	as       string // its name at TO; empty: the same
	patience time.Duration
}

func syncCommand(a *cli.App) *cobra.Command {
	var o syncOptions
	cmd := &cobra.Command{
		Use:   "sync FROM TO [--vault NAME [--as NAME] [--vkey VKEY|@FILE]]",
		Short: "Create or update read-only mirrors of a store's vaults",
		Long: "Create mirrors of the vaults in FROM at TO, or update existing mirrors to FROM's published\n" +
			"checkpoints. Only the log lines and artifacts that TO lacks are transferred. A mirror has its\n" +
			"source's checkpoint and byte-identical copies of its log, blocks, tiles and index. It supports all\n" +
			"reads and proofs, but no writes. FROM can be in use, and can itself hold mirrors. See\n" +
			"\"graven manual sync\".\n\n" +
			"FROM and TO are each one of:\n\n" +
			"  DIR           A store. As TO, it is created if it does not exist.\n" +
			"  https://HOST  A server; authenticate with --token-file or --client-cert. FROM requires the\n" +
			"                audit role. TO requires a line in the server's --edges file.\n" +
			"  files:DIR     A directory that you carry between machines, such as on a USB drive." +
			cli.Details +
			"A mirror accepts only data that FROM's signed checkpoint covers, and only from the log key that it\n" +
			"already knows. A new mirror trusts its source's key, unless you give the expected key with --vkey.\n\n" +
			"If the histories of FROM and TO conflict, nothing is transferred, and both signed checkpoints are\n" +
			"saved under meta/host/fork in TO's vault. If FROM has fewer records than TO, FROM was rolled back:\n" +
			"the sync fails and neither side is changed. After a broken connection, or when you run the command\n" +
			"again, the transfer resumes at the byte where it stopped.\n\n" +
			"Without --vault, every vault is synced, and a failure in one does not stop the others. From a\n" +
			"server, that means every vault that your token has access to.",
		Example: "  graven sync /srv/ledger /mnt/mirror --vault main --vkey @ledger.vkey\n" +
			"  graven sync graven-data https://centre.example --vault main --as sensor-17 --token-file token\n" +
			"  graven sync graven-data files:/media/stick\n  graven sync files:/media/stick /srv/centre",
		Args: cli.Args(cobra.ExactArgs(2)),
		RunE: func(cmd *cobra.Command, argv []string) error {
			if err := cli.RefuseEmpty(cmd, "vkey", "as", "vault"); err != nil {
				return err
			}
			if f := cmd.Flags().Lookup("vault"); f.Changed {
				o.only = a.Conf.Vault
			}
			from, to := parseSyncEnd(argv[0]), parseSyncEnd(argv[1])
			if err := cmp.Or(from.agrees("--vault", o.only), to.agrees("--as", o.as)); err != nil {
				return err
			}
			if err := checkSyncFlags(a, cmd, from, to, o); err != nil {
				return err
			}
			o.only, o.as = cmp.Or(from.vault, o.only), cmp.Or(to.vault, o.as)
			if o.as != "" && o.only == "" {
				return cli.Usage("the mirror name %q applies to a single vault: choose that vault with --vault", o.as)
			}
			if o.vkey != "" && o.only == "" {
				return cli.Usage("--vkey applies to a single vault: choose that vault with --vault")
			}
			if err := o.readKey(cmd.Context(), a, to); err != nil {
				return err
			}
			return runSync(cmd.Context(), a, from, to, o)
		},
	}
	cmd.Flags().StringVar(&o.vkey, "vkey", "", "verifier key that the log must have, or @FILE to read it from a file")
	cmd.Flags().StringVar(&o.as, "as", "", "name of the mirror at TO (default: the vault's name)")
	cmd.Flags().DurationVar(&o.patience, "patience", 30*time.Second, "how long to keep retrying a server while no data gets through")
	return cmd
}

// syncEnd is FROM or TO: one of server, folder and dir is set.
type syncEnd struct {
	server, vault string // vault: if the address names one
	folder        string
	dir           string
	store         *store.Store // in dir, of TO
}

func parseSyncEnd(text string) *syncEnd {
	if folder, is := strings.CutPrefix(text, "files:"); is {
		return &syncEnd{folder: cmp.Or(folder, ".")}
	}
	if target.IsURL(text) {
		server, vault := target.CutVault(text)
		return &syncEnd{server: server, vault: vault}
	}
	return &syncEnd{dir: cmp.Or(text, ".")}
}

func (e *syncEnd) String() string { return e.server + e.folder + e.dir }

// agrees refuses a flag that names another vault than the address does.
func (e *syncEnd) agrees(flag, name string) error {
	if e.vault != "" && name != "" && e.vault != name {
		return cli.Usage("the URL names the vault %q, but %s names %q: remove one of them", e.vault, flag, name)
	}
	return nil
}

// checkEnds refuses two that cannot be synced.
func checkEnds(from, to *syncEnd, o syncOptions) error {
	switch {
	case from.server != "" && to.server != "":
		return cli.Usage("FROM and TO are both servers, and each would receive the other's token: sync into a local store first, then from that store to TO")
	case from.folder != "" && to.folder != "":
		return cli.Usage("FROM and TO are both files: directories; copy the files instead")
	case to.folder != "" && o.vkey != "":
		return cli.Usage("--vkey is checked by the mirror: pass it when you sync from the files: directory into a store")
	case to.folder != "":
		return cmp.Or(cli.WantDirectory("TO", to.folder), cli.Outside("TO", to.folder), to.mounted())
	case cli.Same(from.dir, to.dir):
		return cli.Usage("FROM and TO are the same directory")
	case to.dir != "":
		return errors.Join(cli.Apart("TO", to.dir, from.dir), target.OfNoCluster(to.dir))
	}
	return nil
}

// mounted refuses a carried folder that is not there.
func (e *syncEnd) mounted() error {
	if _, err := os.Stat(e.folder); e.folder != "" && errors.Is(err, os.ErrNotExist) {
		return cli.WithHint(err, "Mount the drive, or create the directory: files:DIR is never created automatically.")
	}
	return nil
}

// awaitVaults lists the vaults of the server, and asks again for so long if it is away or behind.
func awaitVaults(ctx context.Context, a *cli.App, patience time.Duration) (target.VaultList, error) {
	for end := time.Now().Add(patience); ; {
		list, err := target.Vaults(ctx, a)
		if settled := list.Gap == nil || time.Until(end) <= 0; err == nil && settled {
			return list, nil
		}
		err = a.Own(fmt.Errorf("asking %s for its vaults: %w", a.Conf.Place().Name, cmp.Or(err, list.Gap)))
		if !errors.Is(err, base.ErrBusy) {
			return list, err
		}
		if time.Until(end) <= 0 {
			return list, cli.WithHint(err, "Check that graven serve is running at that address, then run the sync again.")
		}
		a.Talk("%s; trying again", cli.OneLine(err.Error()))
		select {
		case <-ctx.Done():
			return list, ctx.Err()
		case <-time.After(min(2*time.Second, time.Until(end))):
		}
	}
}

// namesAt lists what FROM has.
func namesAt(ctx context.Context, a *cli.App, from *syncEnd, o syncOptions) (list target.VaultList, err error) {
	switch {
	case from.server != "":
		return awaitVaults(ctx, a.With(func(c *cli.Config) { c.Server = from.server }), o.patience)
	case from.folder != "":
		list.Names, err = transport.Names(from.folder)
		return list, err
	}
	source, err := local.OpenWithArchive(ctx, from.dir, target.ArchiveReader(ctx), target.WithMemory(ctx, a, base.Options{ReadOnly: true, LockWait: a.LockWait()}))
	if err != nil {
		return list, adviseStore(err)
	}
	list, err = target.VaultsIn(ctx, source, from.dir)
	return list, errors.Join(err, source.Close())
}

func runSync(ctx context.Context, a *cli.App, from, to *syncEnd, o syncOptions) (err error) {
	if err := cmp.Or(cli.WantDirectory("FROM", from.dir+from.folder), checkEnds(from, to, o), from.mounted()); err != nil {
		return err
	}
	list := target.VaultList{Names: []string{o.only}}
	if o.only == "" {
		if list, err = namesAt(ctx, a, from, o); err != nil {
			return err
		}
	}
	list.Tell(a)
	if list.Gap != nil && len(list.Names) == 0 {
		return list.Gap
	}
	return errors.Join(syncVaults(ctx, a, from, to, list.Names, o), list.Gap)
}

// syncVaults syncs each of the named vaults, also after one has failed.
func syncVaults(ctx context.Context, a *cli.App, from, to *syncEnd, names []string, o syncOptions) (err error) {
	if len(names) == 0 {
		return cli.WithHint(fmt.Errorf("%v: %w: it has no vault to sync", from, base.ErrNotFound), "Check that FROM is correct and, for a server, that your token has access to its vaults.")
	}
	if to.dir != "" {
		undo := cli.Undoing(to.dir)
		defer func() { undo(err) }()
		if owner.Keep(to.dir); from.dir != "" {
			a.PrepareCopy(from.dir, to.dir)
		}
		if to.store, err = local.OpenForSync(ctx, to.dir, target.WithMemory(ctx, a, base.Options{LockWait: a.LockWait()})); errors.Is(err, base.ErrLocked) {
			return adviseSync(err)
		} else if err != nil {
			return err
		}
		defer func() { err = errors.Join(err, to.store.Close()) }()
	}
	var failed []error
	if i := slices.Index(names, a.Conf.Vault); i > 0 && o.key != nil {
		names = slices.Concat(names[i:i+1], names[:i], names[i+1:])
	}
	for i, name := range names {
		used := o
		used.first = i == 0
		r, err := syncVault(ctx, a, from, to, name, &used)
		if err = adviseSync(cli.FullAt(to.String(), err)); err == nil {
			err = saySynced(a, r, from, to, used)
		}
		if ctx.Err() != nil || used.first && o.key != nil && errors.Is(err, base.ErrOtherKey) {
			return err
		}
		if err != nil && len(names) > 1 {
			a.Talk("graven: %s", cli.OneLine(err.Error()))
		}
		if err != nil {
			failed = append(failed, err)
		}
	}
	if len(failed) == 0 {
		noteNotSynced(ctx, a, from, names, o)
		return nil
	}
	if len(names) == 1 {
		return failed[0]
	}
	return &firstOf{of: len(names), errs: failed}
}

// adviseSync gives an error of a sync the advice that fits two stores.
func adviseSync(err error) error {
	switch {
	case errors.Is(err, base.ErrFork):
		return err
	case errors.Is(err, base.ErrDenied):
		return cli.WithHint(err, "Pass an access token in --token-file FILE or GRAVEN_TOKEN. Pulling requires the audit role (see graven grant --help). Pushing requires a line in the server's --edges file.")
	case errors.Is(err, base.ErrLocked):
		return cli.WithHint(err, "Wait for that process to exit, or wait longer with --lock-wait. If the process is graven serve, use its URL instead of the directory.")
	case errors.Is(err, base.ErrInterrupted):
		return cli.WithHint(err, "The data received so far is kept. Run the sync again to resume; for files:DIR, run it at the source.")
	case errors.Is(err, base.ErrVaultExists), errors.Is(err, base.ErrConflict):
		return cli.WithHint(err, "The target holds something other than a mirror of this vault, and was left unchanged. Sync under another name (--as), or into another directory.")
	case errors.Is(err, base.ErrLost):
		return cli.WithHint(err, "If FROM was rolled back, do not write to it: restore it from a backup of TO. If FROM is a mirror, sync that mirror first. If FROM has taken a new origin, keep both as they are.")
	case errors.Is(err, base.ErrOtherKey):
		return cli.WithHint(err, "Nothing was transferred. FROM holds a different log, or the verifier key belongs to a different log. Print a vault's key with: ", notice.Run("graven key --store DIR"))
	case errors.Is(err, base.ErrFull):
		return cli.WithHint(err, "Free some disk space at TO and run the sync again to resume. Readers of the mirror still see its previous contents.")
	case errors.Is(err, base.ErrDamaged), errors.Is(err, proof.ErrSignature):
		return cli.WithHint(err, "Readers of the mirror still see its previous contents. Check both stores with: ", notice.Run("graven check --store DIR"))
	}
	return target.Answered(err)
}

// adviseStore gives an error about a store that was named as an argument the advice
// for that.
func adviseStore(err error) error {
	if errors.Is(err, base.ErrNoStore) {
		return cli.WithHint(err, "FROM must be a store: a directory that graven init or a sync has created.")
	}
	return err
}

// firstOf says that some of several things failed; the gravest gives the exit code.
type firstOf struct {
	of   int
	errs []error
}

func (e *firstOf) Error() string {
	return fmt.Sprintf("%d of %d vaults were not synced; the first error: %v", len(e.errs), e.of, e.errs[0])
}
func (e *firstOf) Unwrap() []error { return e.errs }

// syncVault syncs one vault. It sets o.vkey if o.key covers a local source.
func syncVault(ctx context.Context, a *cli.App, from, to *syncEnd, name string, o *syncOptions) (r transport.Report, err error) {
	var source delta.Source
	if from.dir != "" {
		stored := &syncSource{a: a, dir: from.dir, name: name}
		if err := stored.open(ctx); err != nil {
			return r, err
		}
		defer stored.close()
		if o.key != nil && (to.server != "" || o.vkey == "") {
			if covered, err := checkSourceKey(stored.vault, o.key, o.first); err != nil {
				return r, fmt.Errorf("%v: %w", from, err)
			} else if covered {
				o.vkey = o.key.For(stored.vault.Origin())
			}
		}
		source = stored
	} else if from.server != "" {
		if source, err = target.Reach(a, from.server, name); err != nil {
			return r, err
		}
	}
	p, mirror := newSyncProgress(a, name), cmp.Or(o.as, name)
	defer p.end()
	tries := transport.Options{Patience: o.patience, Records: p.records, Progress: p.carried, Broke: p.broke}
	var dest delta.Target
	switch {
	case to.store != nil:
		dest = delta.NewMirror(to.store, mirror, o.mirrorOptions(from))
		defer to.store.Release(mirror) // a thousand do not stay in memory
	case to.folder != "":
		dest = transport.Folder{Dir: to.folder, Name: mirror}
	default:
		remote, err := target.Reach(a, to.server, mirror)
		if err != nil {
			return r, err
		}
		dest, remote.VKey = remote, o.vkey
	}
	if from.folder != "" {
		r, err = transport.Folder{Dir: from.folder, Name: name}.DeliverWith(ctx, dest, tries)
	} else {
		r, err = transport.Sync(ctx, source, dest, tries)
	}
	if r.Vault = mirror; err != nil {
		return r, fmt.Errorf("sync of vault %q: %w", name, err)
	}
	return r, nil
}

// where says for people where FROM is.
func (e *syncEnd) where() string {
	if abs, err := filepath.Abs(e.String()); err == nil && e.server == "" {
		return abs
	}
	return e.String()
}

// saySynced says what has moved.
func saySynced(a *cli.App, r transport.Report, from, to *syncEnd, o syncOptions) error {
	compared := o.wasCompared(r, to)
	if o.key != nil && !compared {
		o.key.NoteUncovered(r.Vault)
	}
	if r.Created && !compared && to.store != nil {
		a.Talk("vault %q is new in the mirror; its verifier key was taken from the source on trust: %s", r.Vault, r.VKey)
	}
	if from.folder != "" && to.server != "" && o.vkey != "" && r.VKey != "" && r.VKey != o.vkey {
		a.Talk("note: the log's current verifier key differs from --vkey: %s. For an edge, the server checks the key in its --edges file instead.", cli.OneLine(r.VKey))
	}
	return a.Print(r, func(w io.Writer) {
		switch {
		case to.folder != "":
			fmt.Fprintf(w, "%s: %s written, for a mirror that has %d records\n", r.Vault, cli.FormatBytes(r.Carried), r.From)
		case from.folder != "" && r.Carried == 0:
			fmt.Fprintf(w, "%s: the directory has no delta to apply; it now records the position of the mirror, which has %d records\n", r.Vault, r.Size)
		case r.Records == 0:
			fmt.Fprintf(w, "%s: nothing to move: the mirror has all %d records\n", r.Vault, r.Size)
		case r.Breaks > 0:
			fmt.Fprintf(w, "%s: %d records moved in %d tries, %s; the mirror has %d records\n", r.Vault, r.Records, r.Breaks+1, cli.FormatBytes(r.Carried), r.Size)
		default:
			fmt.Fprintf(w, "%s: %d records and %d artifacts moved, %s; the mirror has %d records\n", r.Vault, r.Records, r.Artifacts, cli.FormatBytes(r.Bytes), r.Size)
		}
	})
}
