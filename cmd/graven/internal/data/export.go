package data

import (
	"context"
	"fmt"
	"io"
	"io/fs"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/files/filetree"
	"graven/cmd/graven/internal/target"
	"graven/internal/engine/ledger"
	"graven/internal/engine/vault"
	"graven/internal/events/eventlog"
	"graven/internal/format/notice"
	"graven/internal/format/record/retention"
)

func exportCommand(a *cli.App) *cobra.Command {
	var prefix, at string
	var tlog, noMetadata bool
	var audit packageFlags
	cmd := &cobra.Command{
		Use:   "export DIR [--prefix P] [--at AT] [--no-metadata] | export DIR --tlog | export DIR --audit-package [--prefix P] [--table NAME] [--hold MATTER] [--at AT]",
		Short: "Write values to files, an audit package, or the log for a web server to publish",
		Long: "Write the value of every key that begins with P to a file in DIR. The file's path is the key without\n" +
			"P. Existing files of the same name are replaced, and other files are left alone. P also selects its\n" +
			"other Unicode spellings, unless it is written in base64.\n\n" +
			"With --audit-package, write a folder that a regulator or an auditor can verify without the store.\n" +
			"With --data-subject, answer an access request. With --tlog, write the log for a web server to\n" +
			"publish." +
			cli.Details +
			"Each file is written completely or not at all. A file that is replaced never becomes readable or\n" +
			"writable by more users.\n\n" +
			"Modes, modification times, symbolic links and empty folders are restored if\n" +
			"\"graven import --metadata\" recorded them. Setuid and setgid bits of files are not.\n\n" +
			"A key is listed as skipped, and the exit code is 7, if it is not a valid path inside DIR, if the\n" +
			"same name would be both a file and a folder, if the disk refuses its name or does not distinguish it\n" +
			"from another one, or if its path leads through a symbolic link or into a store or backup. Damaged\n" +
			"values are listed and not written, and the exit code is 1. A value whose data key is missing gives\n" +
			"exit code 4, and so does an erasure that the server cannot prove. Erased and lost values are listed\n" +
			"and counted, but are no error. All other keys are still exported.\n\n" +
			"Notes say what else the vault has, such as appended values and tables. --until exports the state at\n" +
			"that time, and --since leaves out the keys whose value is older.\n\n" +
			"An export of events by date, as with --prefix events/app/2027-03, is refused if it would leave out\n" +
			"events that may have those dates. \"graven events search\" finds them all.\n\n" +
			"--tlog writes the log's checkpoint, tiles and entries in the C2SP tlog-tiles layout, so that any\n" +
			"tlog client can read the log and verify its signature. A later export resumes from the checkpoint\n" +
			"file in DIR, or writes everything again if that file is missing.\n\n" +
			"An audit package has every version of every selected key and table, the audit trail as CSV and JSON\n" +
			"Lines, proofs that nothing is missing, evidence records, and a signed report. \"graven verify DIR\"\n" +
			"and its index.html verify it. DIR must be new or empty, and is written completely or not at all.\n" +
			"Without --prefix, --table or --hold, the package has the whole vault. Encrypted values are written\n" +
			"in clear text.\n\n" +
			"--data-subject writes every version of that subject's keys, appended values and rows with their\n" +
			"trail, and lists the versions of those keys that are not the subject's. Proofs can name other keys,\n" +
			"so they are added only with --audit-package. --all-vaults writes a folder DIR/VAULT for each vault\n" +
			"that has the subject, or none if one fails. A matter with holds in other vaults requires\n" +
			"--all-vaults or --vault.",
		Example: "  graven export /tmp/then --prefix documents/ --at 2026-11-21\n  graven export /var/www/log --tlog\n  graven export handover --audit-package --prefix trades/",
		Args:    cli.Args(cobra.ExactArgs(1)),
		RunE: func(cmd *cobra.Command, argv []string) (err error) {
			if err := audit.check(cmd); err != nil {
				return err
			}
			if audit.dates, err = a.Dates(cmd); err != nil {
				return err
			}
			if tlog && !audit.dates.IsZero() {
				return cli.Usage("--tlog writes the entire current log and cannot be used with --since or --until")
			}
			warnIfArchiveName(a, argv[0], prefix, at, audit.enabled || audit.subject != "" || tlog)
			if audit.enabled || audit.subject != "" {
				return exportPackage(cmd.Context(), a, argv[0], prefix, at, &audit)
			}
			if tlog && (prefix != "" || at != "") {
				return cli.Usage("--tlog writes the entire current log and cannot be used with --prefix or --at")
			}
			if tlog && noMetadata {
				return cli.Usage("--tlog writes the log, not files of a tree, and cannot be used with --no-metadata")
			}
			if tlog {
				return target.WithVault(cmd.Context(), a, true, func(v *vault.Vault) error {
					return (&logExporter{a: a, ctx: cmd.Context(), v: v, w: v.View()}).run(argv[0])
				})
			}
			start, err := cli.ParsePrefix(prefix)
			if err != nil {
				return err
			}
			return target.WithKeyValuesAt(cmd.Context(), a, at, func(v target.Ledger, w target.View) error {
				from, err := sourceDuring(treeSource{w, v}, audit.dates)
				if err != nil {
					return err
				}
				timely := func(e *ledger.Entry) (bool, error) { return e.Seq >= from.first && e.Seq <= from.Seq(), nil }
				if err := (eventlog.KeyExport{Prefix: start, Dates: audit.dates, Timely: timely}).CheckEvents(w.List); err != nil {
					return err
				}
				prefixes, err := spellingsOf(from.View, prefix, start)
				if err == nil {
					err = refuseEqualPaths(from.treeSource, prefixes)
				}
				if err != nil {
					return err
				}
				return exportTree(cmd.Context(), a, from, argv[0], prefixes, filetree.ExportOptions{NoMetadata: noMetadata})
			})
		},
	}
	cli.AtFlag(cmd, &at)
	audit.register(cmd)
	prefixFlag(cmd, &prefix)
	cmd.Flags().BoolVar(&noMetadata, "no-metadata", false, "restore no modes, times, links or folders; write the keys that hold them as ordinary files")
	cmd.Flags().BoolVar(&tlog, "tlog", false, "write the log as C2SP tlog-tiles")
	return cmd
}

// warnIfArchiveName is for an export whose new folder is named like an archive. isSpecial says that flags have
// chosen another form than plain files.
func warnIfArchiveName(a *cli.App, dir, prefix, at string, isSpecial bool) {
	folder := archiveName.ReplaceAllString(dir, "")
	if folder == dir || cli.IsDirectory(dir) {
		return
	}
	a.Talk("warning: %s will be a folder, not an archive; to get one file, pack the folder with a ZIP program", a.Line(dir))
	if isSpecial {
		return
	}
	words := []string{cli.Quote(a.Line(folder + "-package")), "--audit-package"}
	if prefix != "" {
		words = append(words, "--prefix", cli.Quote(a.Line(prefix)))
	}
	if at != "" {
		words = append(words, "--at", cli.Quote(a.Line(at)))
	}
	a.Talk("It has no proofs. Write a package that the recipient can verify, also as a ZIP file, with: %s", notice.Run("graven export %s", strings.Join(words, " ")))
}

var archiveName = regexp.MustCompile(`(?i)\.(zip|7z|tgz|tar(\.\w+)?)$`)

// hasPrefix reports whether a key is known to begin with prefix.
func (s treeSource) hasPrefix(prefix string) bool {
	for _, err := range s.List(ledger.Query{Prefix: []byte(prefix)}) {
		return err == nil
	}
	return false
}

// exportTree writes the keys with some prefixes to dir and prints the summary.
func exportTree(ctx context.Context, a *cli.App, from datedSource, dir string, prefixes []string, o filetree.ExportOptions) error {
	if err := cli.Outside("DIR", dir); err != nil {
		return err
	}
	p := a.NewProgress("exported")
	o.Progress, o.Protected = p.Show, cli.Kept
	o.Report = func(outcome filetree.Outcome, key, why string) {
		name := dir
		if key != "" {
			name = a.Key([]byte(key))
		}
		a.Talk("%s %s: %s", outcome, name, cli.OneLine(why))
	}
	var r filetree.ExportResult
	for _, o.Prefix = range slices.Backward(prefixes) { // the notes below are about the first
		err := from.followS3([]byte(o.Prefix))
		if err == nil {
			o.Earlier = r
			r, err = filetree.Export(ctx, from, dir, o)
		}
		if err != nil {
			p.End()
			return err
		}
	}
	p.End()
	if o.Prefix != "" && r == (filetree.ExportResult{}) && !from.hasPrefix(o.Prefix) {
		a.Talk("note: no key begins with %s at seq %d; see the keys with: %s", cli.FormatKey([]byte(o.Prefix)), from.Seq(), notice.Run("graven list --at %d", from.Seq()))
	}
	if folder := o.Prefix + "/"; r.Skipped > 0 && o.Prefix != "" && !strings.HasSuffix(o.Prefix, "/") && from.hasPrefix(folder) {
		a.Talk("note: the prefix does not end with /; to export that folder, use --prefix %s", cli.Quote(cli.FormatKey([]byte(folder))))
	}
	noteOmissions(ctx, a, from, []byte(o.Prefix))
	seq, links := from.Seq(), ""
	out := map[string]any{"files": r.Files, "bytes": r.Bytes, "skipped": r.Skipped, "damaged": r.Damaged, "seq": seq}
	if r.Links > 0 {
		out["links"], links = r.Links, fmt.Sprintf(" links=%d", r.Links)
	}
	if r.Lost > 0 {
		out["lost"], links = r.Lost, links+fmt.Sprintf(" lost=%d", r.Lost)
	}
	if r.Erased > 0 {
		out["erased"], links = r.Erased, links+fmt.Sprintf(" erased=%d", r.Erased)
	}
	if r.ErasedEvents > 0 {
		a.Talk("note: in a batch that several persons share, an erased event is an empty line")
		out["erased_events"], links = r.ErasedEvents, links+fmt.Sprintf(" erased_events=%d", r.ErasedEvents)
	}
	if r.Unproven > 0 {
		out["unproven"], links = r.Unproven, links+fmt.Sprintf(" unproven=%d", r.Unproven)
	}
	if err := a.Print(out, func(w io.Writer) {
		fmt.Fprintf(w, "files=%d bytes=%d skipped=%d damaged=%d seq=%d%s\n", r.Files, r.Bytes, r.Skipped, r.Damaged, seq, links)
	}); err != nil {
		return err
	}
	switch {
	case r.Damaged > 0:
		return fmt.Errorf("%w: %s could not be written; see above", cli.ErrDamage, cli.CountOf(r.Damaged, "value"))
	case r.Keyless > 0:
		return cli.WithHint(fmt.Errorf("%w: %s could not be exported; see above", retention.ErrNoKey, cli.CountOf(r.Skipped, "key")), "See: graven keyring --help")
	case r.Unproven > 0:
		return unprovenErasures(r.Unproven)
	case r.Denied > 0:
		return fmt.Errorf("%w: %s could not be exported; see above", fs.ErrPermission, cli.CountOf(r.Skipped, "key"))
	case r.Skipped > r.Erased+r.Lost:
		return fmt.Errorf("%s could not be exported; see above", cli.CountOf(r.Skipped, "key"))
	}
	return nil
}
