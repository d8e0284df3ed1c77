package data

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"unicode/utf8"

	"github.com/spf13/cobra"

	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/files/filetree"
	"graven/cmd/graven/internal/files/treemeta"
	"graven/cmd/graven/internal/target"
	"graven/internal/engine/base"
	"graven/internal/format/errreason"
	"graven/internal/format/notice"
	"graven/internal/format/record"
	"graven/internal/maintenance/filing"
)

func importCommand(a *cli.App) *cobra.Command {
	var prefix string
	var exclude []string
	var filing target.Filing
	var o filetree.ImportOptions
	cmd := &cobra.Command{
		Use:   "import DIR [--prefix P] [--metadata [--mail-dates]] [--delete [--allow-empty]] [--exclude PATTERN]... [--type TYPE] [--class CLASS] [--data-subject SUBJECT] [--reason TEXT] [--dry-run]",
		Short: "Store every file of a directory, with its path as the key",
		Long: "Store every regular file under DIR. The key is P followed by the file's path relative to DIR, with /\n" +
			"as the separator, and the media type follows from the file's extension. A file is not written again\n" +
			"if its key already has the same bytes. DIR may be a symbolic link; links inside it are not followed." +
			cli.Details +
			"--metadata also records modes, modification times, symbolic links and empty folders, which\n" +
			"\"graven export\" restores. Without it, links and empty folders are listed as skipped. Other file\n" +
			"types and the store's own directory always are.\n\n" +
			"A file's modification time is its own date, by which holds, packages and classes can select or count.\n" +
			"--mail-dates takes a mail's from its header instead, in .eml files and in a Maildir: the later of Date\n" +
			"and the topmost Received.\n\n" +
			"--delete deletes the keys under P whose files are gone. P must end with /. Keys of paths that are\n" +
			"excluded, skipped or unreadable are kept. Without --delete, no file's key is deleted. A folder that\n" +
			"has lost all its files, as a drive that is not mounted has, is refused unless you add --allow-empty.\n\n" +
			"--exclude takes a pattern as in .gitignore: '*.tmp' and '.git' match at any depth, 'build/' matches\n" +
			"only folders, and a pattern with another / in it, such as 'a/**/b', is relative to DIR.\n\n" +
			"--class and --data-subject apply to all files. A file with the same bytes is written again if its\n" +
			"key has another class or subject than these flags or its binding give. A file whose value was erased\n" +
			"is skipped until it changes.\n\n" +
			"A file that cannot be read, changes while it is read, holds a private key of Graven, or is refused by\n" +
			"the vault is listed, and the others are still imported. The exit code is then 7, or 4 if a policy or\n" +
			"grant refused a file.\n\n" +
			"Files are committed in transactions of up to 256 files or 8 MiB, and each receipt is printed once\n" +
			"its transaction is durable. If an import is interrupted, run it again to resume.",
		Example: "  graven import ~/documents --prefix documents/\n" +
			"  graven import site --prefix site/ --metadata --delete --exclude .git --exclude '*.tmp' --dry-run",
		Args: cli.Args(cobra.ExactArgs(1)),
		RunE: func(cmd *cobra.Command, argv []string) error {
			start, err := cli.ParsePrefix(prefix)
			if err != nil {
				return err
			}
			o.Prefix = string(start)
			if err := checkImportFlags(cmd, o); err != nil {
				return err
			}
			for _, text := range exclude {
				if meant, ok := filetree.ThroughFolder(text, argv[0]); ok {
					a.Talk("note: --exclude %q begins with the imported folder, so it is read as %q", text, meant)
					text = meant
				}
				pattern, err := filetree.ParsePattern(text)
				if err != nil {
					return cli.Usage("--exclude %q: %w", text, err)
				}
				o.Exclude = append(o.Exclude, pattern)
			}
			if info, err := os.Stat(argv[0]); err != nil {
				return err
			} else if !info.IsDir() {
				return cli.Usage("%s is not a directory; to store a single file, run: %w", argv[0], notice.Run("graven put %[1]s %[1]s", cli.Quote(argv[0])))
			}
			return target.WithKeyValues(cmd.Context(), a, o.DryRun, func(v target.Ledger) error {
				if o.DryRun {
					return a.Buffered(func() error { return importTree(cmd.Context(), a, v, argv[0], o, filing) })
				}
				return importTree(cmd.Context(), a, v, argv[0], o, filing)
			})
		},
	}
	prefixFlag(cmd, &prefix)
	cmd.Flags().BoolVar(&o.Metadata, "metadata", false, "also record modes, modification times, symbolic links and empty folders")
	cmd.Flags().BoolVar(&o.MailDates, "mail-dates", false, "with --metadata, record the date in a mail's header as its modification time")
	cmd.Flags().BoolVar(&o.Delete, "delete", false, "delete the keys under the prefix whose files are gone")
	cmd.Flags().BoolVar(&o.AllowEmpty, "allow-empty", false, "with --delete, accept folders without files and delete their keys")
	cmd.Flags().StringArrayVar(&exclude, "exclude", nil, "leave out the paths that match this `pattern`; may be repeated")
	cmd.Flags().StringVar(&o.Type, "type", "", "media type of all files, instead of the one for their extension")
	cmd.Flags().BoolVar(&o.DryRun, "dry-run", false, "list what would be stored and deleted, and write nothing")
	filingFlags(cmd, &filing)
	return cmd
}

func prefixFlag(cmd *cobra.Command, prefix *string) {
	cmd.Flags().StringVar(prefix, "prefix", "", "key prefix, written like a key")
}

func checkImportFlags(cmd *cobra.Command, o filetree.ImportOptions) error {
	const maxType = 255
	switch {
	case o.Delete && o.Prefix == "" && cmd.Flags().Changed("prefix"):
		return cli.Usage("--prefix is empty, so --delete would cover the entire vault; leave --prefix out if you mean that")
	case o.Delete && o.Prefix != "" && !strings.HasSuffix(o.Prefix, "/"):
		return cli.Usage("--delete requires a prefix that ends with /, because %q also covers keys such as %q", o.Prefix, o.Prefix+"2/file")
	case o.MailDates && !o.Metadata:
		return cli.Usage("--mail-dates requires --metadata")
	case o.AllowEmpty && !o.Delete:
		return cli.Usage("--allow-empty applies only to --delete")
	case len(o.Type) > maxType || !utf8.ValidString(o.Type):
		return cli.Usage("--type: expected at most %d bytes of UTF-8", maxType)
	case o.Type == treemeta.MediaType:
		return cli.Usage("--type %s is reserved for what --metadata records", o.Type)
	}
	return cli.RefuseEmpty(cmd, "type")
}

// importTree imports dir and prints the summary.
func importTree(ctx context.Context, a *cli.App, v target.Ledger, dir string, o filetree.ImportOptions, f target.Filing) error {
	rules, noRules := filing.Read(ctx, v.Retention()) // the vault applies them also for a caller that may not read them
	vault := treeVault{a: a, v: v, ctx: ctx, filing: f, rules: rules, records: map[uint64]bool{}}
	if err := vault.plan(&o); err != nil { // a wrong --actor or --sign is found before any file is read
		return err
	}
	if o.Delete {
		if err := vault.findUnmarked([]byte(o.Prefix)); err != nil {
			return err
		}
	}
	verb := "imported"
	if o.DryRun {
		verb = "would import"
	}
	o.Now, o.Memory = a.Now, importMemory(a, dir, o.Prefix)
	if _, remote := v.(*target.Remote); remote {
		o.Destination = fmt.Sprintf("%q %q %q", v.VKeys(), f.Class, f.DataSubject)
	}
	o.Store, _ = os.Stat(a.Conf.Store) // with --server there may be none
	advice := notice.Of("Leave out a refused file with --exclude, or store it under another key with: ", notice.Run("graven put KEY FILE"))
	o.Skipped = func(path, why string) {
		a.Talk("skipped %s: %s", a.Line(path), cli.OneLine(why))
	}
	o.Failed = func(err error) {
		if errors.Is(err, errreason.NeedsSubject) {
			advice = notice.Of("Import the files of each person separately, with --data-subject SUBJECT.")
		}
	}
	o.Warn = func(text string) { a.Talk("warning: %s", cli.OneLine(text)) }
	o.Planned = func(action filetree.Action) error { return printAction(a, action) }
	notePrefix(a, o.Prefix)
	var p *cli.ProgressBar // starts after the scan, so that its rate is that of the files
	o.Progress = func(files int, done, total int64) { p.Show(files, done, total) }
	tree, err := filetree.Scan(ctx, dir, o)
	if err != nil {
		return err
	}
	defer tree.Close()
	if err := tree.CheckExcludes(); err != nil {
		return cli.Usage("%w", err)
	}
	if noRules != nil {
		a.Talk("protection: the vault's classes and bindings apply, but this command could not read them")
		if o.Metadata {
			a.Talk("note: so a class that counts from own dates counts these files from this import; a grant for the entire vault avoids that")
		}
	} else if err := vault.announce(tree, dir, o); err != nil {
		return err
	}
	p = a.NewProgress(verb)
	r, err := tree.Import(ctx, vault)
	p.End()
	if errors.As(err, new(*filetree.EmptyError)) {
		return cli.WithHint(
			cli.Usage("--delete: %w, so the keys of all its files would be deleted", err),
			"Nothing was changed. Check the path, and that its drive is mounted. If the files are really gone, add --allow-empty.",
		)
	}
	if errors.Is(err, filetree.ErrUnrelated) {
		return cli.Usage("--delete without --prefix: %w; give --prefix, or import without --delete first", err)
	}
	if err != nil && !errors.Is(err, ctx.Err()) {
		return err
	}
	if r.StaleMetadata {
		a.Talk("note: files changed since their metadata was recorded, so an export may restore old modes; import again with --metadata")
	}
	a.Talk("%s %s", verb, importSummary(r, o))
	switch {
	case err != nil:
		return err
	case r.Damaged > 0:
		return fmt.Errorf("%w: %s could not be imported; see above", base.ErrDamaged, cli.CountOf(r.Failed, "file"))
	case r.Denied > 0:
		return cli.WithHint(
			fmt.Errorf("%w: %s could not be imported; see above", base.ErrDenied, cli.CountOf(r.Failed, "file")),
			"The other files are not affected. ", advice,
		)
	case r.Failed > 0:
		return fmt.Errorf("%s could not be imported; see above", cli.CountOf(r.Failed, "file"))
	}
	return nil
}

// importMemory returns [filetree.ImportOptions.Memory] for the imports of a folder to one place, or "" if this user has no
// folder for state.
func importMemory(a *cli.App, dir, prefix string) string {
	home, err := target.StateHome(a)
	dir, _ = filepath.Abs(dir) // equal names only share a file
	if err != nil {
		return ""
	}
	place := a.Conf.Place().Name
	if !target.IsURL(place) {
		place, _ = filepath.Abs(place)
	}
	name := record.IDOf(fmt.Appendf(nil, "%q %q %q %q", place, a.Conf.Vault, dir, prefix))
	return filepath.Join(home, "imports", name.Hex()[:32])
}

// notePrefix points out a prefix that probably does not give the intended keys.
func notePrefix(a *cli.App, prefix string) {
	example := prefix + "FILE"
	if prefix != "" && !strings.HasSuffix(prefix, "/") {
		a.Talk("note: the prefix does not end with /, so the keys look like %s; for a folder, use --prefix %s",
			cli.FormatKey([]byte(example)), cli.Quote(cli.FormatKey([]byte(prefix+"/"))))
	}
	noteUnexportable(a, example)
}

// noteUnexportable points out a key that is not a valid path.
func noteUnexportable(a *cli.App, key string) {
	if why := filetree.BadName(key); why != "" {
		a.Talk("note: an export of the entire vault will skip keys such as %s: %s", cli.FormatKey([]byte(key)), why)
	}
}

func importSummary(r filetree.ImportResult, o filetree.ImportOptions) string {
	text := fmt.Sprintf("%s, %d unchanged, %d skipped", cli.CountOf(r.Stored, "file"), r.Unchanged, r.Skipped+r.Failed)
	if len(o.Exclude) > 0 {
		text += fmt.Sprintf(", %d excluded", r.Excluded)
	}
	if o.Delete {
		text += fmt.Sprintf(", %d deleted", r.Deleted)
	}
	if o.Metadata {
		text += ", " + cli.CountOf(r.Recorded, "metadata change")
	}
	return text
}

// printAction prints one line of a dry run.
func printAction(a *cli.App, action filetree.Action) error {
	line := struct {
		Action string `json:"action"`
		Key    string `json:"key"`
	}{action.Verb, cli.FormatKey([]byte(action.Key))}
	return a.Print(line, func(w io.Writer) { fmt.Fprintln(w, line.Action, line.Key) })
}
