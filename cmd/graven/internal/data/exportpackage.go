package data

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/target"
	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/format/notice"
	"graven/internal/format/record/events"
	"graven/internal/format/record/retention"
	"graven/internal/format/record/stamping"
	"graven/internal/oversight/pack"
	"graven/internal/oversight/pack/export"
	"graven/internal/oversight/pack/layout"
	"graven/internal/oversight/timestamps"
	"graven/internal/sql/changes"
)

// packageFlags are the flags of export that select for a package.
type packageFlags struct {
	enabled, withLog, unsigned bool
	allVaults, ownDates        bool
	partial                    bool
	dates                      retention.Dates
	hold, subject              string
	tables                     []string
}

func (p *packageFlags) register(cmd *cobra.Command) {
	f := cmd.Flags()
	f.BoolVar(&p.enabled, "audit-package", false, "write an audit package: files, audit trail, proofs and a signed report")
	f.StringVar(&p.hold, "hold", "", "with --audit-package: only what the legal holds of this matter cover")
	f.StringVar(&p.subject, "data-subject", "", "only the values of this person, with all their versions")
	f.BoolVar(&p.allVaults, "all-vaults", false, "with --data-subject or --hold: export from every vault that has the subject or the matter, each to a folder of its name")
	f.BoolVar(&p.partial, "partial", false, "with --data-subject: export even if some of the person's data was stored without that subject")
	cli.DatesFlags(cmd)
	f.BoolVar(&p.ownDates, "own-dates", false, "with --audit-package or --data-subject: also select files and events whose own date is within --since and --until")
	f.StringArrayVar(&p.tables, "table", nil, "with --audit-package: select this SQL table; repeatable")
	f.BoolVar(&p.withLog, "with-log", false, "with --audit-package: add all records of the log, which proves a hold on a class or a data subject complete")
	f.BoolVar(&p.unsigned, "unsigned", false, "with --audit-package: do not sign the report, as on a mirror, which has no signing key")
}

// check refuses flags that do not go together. A selection that is empty by mistake would disclose the whole vault.
func (p *packageFlags) check(cmd *cobra.Command) error {
	for _, name := range []string{"hold", "table", "with-log", "unsigned"} {
		if !p.enabled && cmd.Flags().Changed(name) {
			return cli.Usage("--%s requires --audit-package", name)
		}
	}
	if p.allVaults && (p.subject == "" && p.hold == "" || len(p.tables) > 0 || cmd.Flags().Changed("at")) {
		return cli.Usage("--all-vaults requires --data-subject or --hold, and cannot be used with --table or --at")
	}
	if p.partial && p.subject == "" {
		return cli.Usage("--partial requires --data-subject")
	}
	mode := "audit-package"
	if cmd.Flags().Changed("data-subject") {
		mode = "data-subject"
	} else if !p.enabled && p.ownDates {
		return cli.Usage("--own-dates requires --audit-package or --data-subject")
	} else if !p.enabled {
		return nil
	}
	if p.subject != "" && p.hold != "" {
		return cli.Usage("--data-subject cannot be used with --hold")
	}
	for _, name := range []string{"tlog", "no-metadata"} {
		if cmd.Flags().Changed(name) {
			return cli.Usage("--%s cannot be used with --%s", mode, name)
		}
	}
	if cmd.Flags().Changed("table") && len(p.tables) == 0 {
		return cli.Usage("--table is empty")
	}
	return cli.RefuseEmpty(cmd, "prefix", "hold", "at", "data-subject")
}

// packageRequest is an audit package as the command line asks for it.
type packageRequest struct {
	selection   pack.Selection
	at, subject string
	partial     bool
	leftOut     []string // what a partial export lacks
	options     export.Options
}

// resolve turns the position and the names of tables into what they mean in a view.
func (r *packageRequest) resolve(a *cli.App, w target.View) (err error) {
	if r.at != "" {
		if w, err = target.ViewAt(w, r.at, a.Now); err != nil {
			return err
		}
		r.options.At.At = max(w.Seq(), 1) // 0 would mean now, and record 1 is the commit of record 0
	}
	for i, text := range r.selection.Tables {
		if r.selection.Tables[i], _, err = changes.NewDecoder(w.Tables()).FindTable(w.Seq(), text); err != nil {
			return err
		}
	}
	return nil
}

// exportPackage writes the package of the chosen vault, or with --all-vaults one for each vault. DIR gets all or none.
func exportPackage(ctx context.Context, a *cli.App, dir, prefix, at string, p *packageFlags) (err error) {
	var results []func() error // they are printed when the folder is in place
	write := func(a *cli.App, dir string, create func() (*export.Folder, error)) error {
		r, err := p.request(ctx, a, prefix, at)
		if err != nil {
			return target.AcceptUnreached(err, p.partial && p.allVaults)
		}
		report, err := createPackage(ctx, a, create, r, p.enabled)
		if err == nil {
			results = append(results, func() error { return printPackage(a, dir, report, r, p.enabled) })
		}
		return err
	}
	if !p.allVaults {
		err = write(a, dir, newFolder(dir))
	} else {
		err = exportEachVault(ctx, a, dir, write)
	}
	for i := 0; err == nil && i < len(results); i++ {
		err = results[i]()
	}
	return err
}

func exportEachVault(ctx context.Context, a *cli.App, dir string, write func(in *cli.App, dir string, create func() (*export.Folder, error)) error) (err error) {
	all, err := newFolder(dir)()
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, all.Abort()) }()
	err = target.InEachVault(ctx, a, func(in *cli.App) error {
		return write(in, filepath.Join(dir, in.Conf.Vault), func() (*export.Folder, error) { return all.Sub(in.Conf.Vault) })
	})
	if err != nil {
		return fmt.Errorf("nothing was exported: %w", err)
	}
	return all.Commit()
}

// request refuses a package that would lack a part of its matter or its data subject.
func (p *packageFlags) request(ctx context.Context, a *cli.App, prefix, at string) (_ *packageRequest, err error) {
	r := &packageRequest{selection: pack.Selection{Tables: p.tables, Hold: p.hold, WithLog: p.withLog, Dates: p.dates, OwnDates: p.ownDates}, at: at, subject: p.subject, partial: p.partial}
	if r.selection.Prefix, err = cli.ParsePrefix(prefix); err != nil {
		return nil, err
	}
	if !p.dates.IsZero() && strings.HasPrefix(string(r.selection.Prefix)+"/", events.Prefix) { // dates then mean those of the events
		r.selection.OwnDates = true
	}
	if err := r.selection.Check(); err != nil {
		return nil, cli.Usage("%w", err)
	}
	if err := refusePartOfMatter(ctx, a, p); err != nil {
		return nil, err
	}
	if r.selection.Prefix, err = storedSpelling(ctx, a, prefix, r.selection.Prefix); err != nil {
		return nil, err
	}
	r.options = export.Options{Unsigned: p.unsigned || !p.enabled}
	if p.subject != "" {
		r.leftOut, err = refuseIncomplete(ctx, a, p)
	}
	return r, err
}

// refusePartOfMatter refuses the package of one vault for a matter that may have holds in others, unless the user has chosen it.
func refusePartOfMatter(ctx context.Context, a *cli.App, p *packageFlags) error {
	if p.hold == "" || p.allVaults || a.Conf.VaultFlag {
		return nil
	}
	switch elsewhere, err := target.OtherHolds(ctx, a, p.hold); {
	case len(elsewhere) > 0:
		return cli.Usage("the matter %q has holds in the vaults %q; to export all of it, add --all-vaults, or for this vault only, --vault %s",
			p.hold, slices.Sorted(maps.Keys(elsewhere)), a.Conf.Vault)
	case err != nil:
		return cli.WithHint(fmt.Errorf("the matter %q may have holds in other vaults: %w", p.hold, err), "To export this vault only, add --vault "+a.Conf.Vault+".")
	}
	return nil
}

// ProveSearch writes the audit package of a search at a record.
func ProveSearch(ctx context.Context, a *cli.App, dir string, s pack.Selection, at uint64, unsigned bool) error {
	if err := s.Check(); err != nil {
		return cli.Usage("%w", err)
	}
	r := &packageRequest{selection: s, at: strconv.FormatUint(at, 10), options: export.Options{Unsigned: unsigned}}
	report, err := createPackage(ctx, a, newFolder(dir), r, true)
	if err != nil {
		return err
	}
	result := "the matches in matches.jsonl"
	if report.Possible > 0 {
		result = fmt.Sprintf("the sure matches in matches.jsonl, with %d more possible in possible.jsonl", report.Possible)
	}
	a.Talk("The proof is in %s. It contains all events of the batches that were read, and %s. Check it with: graven verify %s --vkey @FILE",
		cli.OneLine(dir), result, cli.Quote(cli.OneLine(dir)))
	noteDisclosed(a, dir, report)
	return nil
}

// newFolder returns the function that prepares DIR.
func newFolder(dir string) func() (*export.Folder, error) {
	return func() (*export.Folder, error) {
		if dir == "" {
			return nil, cli.Usage("DIR is empty")
		}
		if err := cli.Outside("DIR", dir); err != nil {
			return nil, err
		}
		if around := packageAround(dir); around != "" {
			return nil, cli.Usage("DIR %s is in the audit package %s, which would no longer verify; choose a location outside it", dir, around)
		}
		return export.CreateFolder(dir)
	}
}

// createPackage writes a new folder completely or not at all.
func createPackage(ctx context.Context, a *cli.App, create func() (*export.Folder, error), r *packageRequest, proofs bool) (report *pack.Report, err error) {
	folder, err := create()
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, folder.Abort()) }()
	bar := a.NewFilesProgress("exported")
	r.options.Now, r.options.Progress, r.options.Share = a.Now, bar.Files, bar.Share
	report, err = writePackage(ctx, a, r, folder)
	bar.End()
	if err == nil && !proofs {
		err = dropProofs(folder, report)
	}
	if err == nil {
		bar.Announce("syncing the files to disk")
		err = folder.Commit()
		bar.End()
	}
	return report, cli.IfInterrupted(err, "No package was written.")
}

// dropProofs leaves a plain export. That has no report, so a file of its own tells the recipient how to read batches of events.
func dropProofs(folder *export.Folder, r *pack.Report) error {
	notes := slices.DeleteFunc(slices.Clone(r.Notes), func(note string) bool {
		return note != export.GzipNote && note != export.EmptyLinesNote
	})
	if err := folder.DropProofs(); err != nil || len(notes) == 0 {
		return err
	}
	text := strings.Join(notes, "\n")
	readme, err := folder.Create("README.txt", int64(len(text)+1))
	if err != nil {
		return err
	}
	_, err = fmt.Fprintln(readme, text)
	return errors.Join(err, readme.Close())
}

// packageAround returns the audit package that a new folder would be in, or "".
func packageAround(dir string) string {
	dir, err := filepath.Abs(dir)
	for err == nil && dir != filepath.Dir(dir) {
		dir = filepath.Dir(dir)
		_, report := os.Stat(filepath.Join(dir, pack.ReportFile))
		if _, basis := os.Stat(filepath.Join(dir, "proofs", "basis.txt")); report == nil && basis == nil {
			return dir
		}
	}
	return ""
}

// warnOfStamps repeats the warnings about evidence that the recipient would refuse.
func warnOfStamps(ctx context.Context, a *cli.App, m stamping.Manager) {
	status, err := m.Status(ctx)
	if err != nil { // the export has read the stamps already
		return
	}
	if !status.Lapsed.IsZero() || !status.Expires.IsZero() && a.Now.After(status.Expires) {
		a.Talk("warning: some stamps of this vault were not renewed in time; if the package has them, verify --tsa-root refuses it")
	}
}

// writePackage fills the folder, which the caller then commits.
func writePackage(ctx context.Context, a *cli.App, r *packageRequest, folder *export.Folder) (report *pack.Report, err error) {
	err = target.WithSigningReader(ctx, a, func(v *target.Remote) (err error) {
		report, err = downloadPackage(ctx, a, v, r, folder)
		return err
	}, func(v *vault.Vault) (err error) {
		r.options.View = v.View()
		if err := r.resolve(a, target.StoredView{View: r.options.View}); err != nil {
			return err
		}
		if r.subject != "" {
			if r.selection.Pseudonym, err = export.PseudonymOf(v, r.subject); err != nil {
				return err
			}
		}
		if report, err = export.Write(ctx, v, r.selection, folder, r.options); err == nil {
			warnOfStamps(ctx, a, timestamps.New(v, timestamps.Options{}))
		}
		return err
	})
	if errors.Is(err, export.ErrNoSigningKey) {
		err = cli.WithHint(err, "If a graven signer has the key, add --signer-socket. On a mirror or a restored backup, add --unsigned;\n"+
			"the proofs are the same, and the recipient verifies the package with --allow-unsigned.")
	}
	if errors.Is(err, base.ErrNotFound) {
		err = cli.WithHint(err, "") // the usual advice is about keys
	}
	return report, err
}

// refuseIncomplete refuses the export of a subject that has data to which no data key leads, here or in another vault.
// With --partial, it returns what the export lacks in this vault.
func refuseIncomplete(ctx context.Context, a *cli.App, p *packageFlags) (leftOut []string, _ error) {
	plan, err := target.PlanErasure(ctx, a, p.subject)
	switch {
	case errors.Is(err, base.ErrNotFound):
		return nil, cli.WithHint(err, "Data from before a binding has no subject. ", cli.ReadLeftOut)
	case target.Refused(err): // the server searches this vault by itself
		plan, err = &retention.Report{Elsewhere: true}, nil
		if p.partial {
			leftOut = []string{"any data that was stored without the subject, for which this token may not search"}
		}
	case !p.partial:
		err = export.RefuseUnattributed(p.subject, plan, err)
	case err == nil:
		leftOut = export.Unattributed(plan)
	}
	if err != nil || p.allVaults {
		return leftOut, err
	}
	return leftOut, target.RefuseElsewhere(a, p.subject, plan)
}

func printPackage(a *cli.App, dir string, r *pack.Report, request *packageRequest, proofs bool) error {
	if r.Entries == 0 {
		a.Talk("note: the selection is empty, and the package proves that")
	} else if prefix := r.Selection.Prefix; len(prefix) > 0 && r.Keys == 0 && r.Omitted == 0 {
		a.Talk("note: the package has no key with the prefix %s; check it for a typing error", cli.FormatKey(prefix))
	}
	if slices.Contains(r.Notes, export.GzipNote) {
		a.Talk("note: compressed batches of events are gzip files that end with .gz; README.txt tells the recipient how to read them")
	}
	if r.Omitted > 0 {
		a.Talk("note: left out %s; omitted.jsonl says which, and why", cli.CountOf(r.Omitted, "change"))
	}
	if r.Omitted > 0 && !r.Selection.Dates.IsZero() && !r.Selection.OwnDates {
		a.Talk("note: --since and --until select by the dates of the writes; to select imported files and events by their own dates too, add --own-dates")
	}
	if !r.Complete && proofs {
		a.Talk("note: the proofs do not show that the values of a class or a data subject are complete; --with-log proves that, but discloses all keys of the vault")
	}
	if r.Roots > 0 && r.Stamped < r.Values {
		a.Talk("note: no time stamp covers %s yet; to include evidence, run %s and export again", cli.CountOf(r.Values-r.Stamped, "value"), notice.Run("graven timestamp now"))
	}
	if proofs {
		noteDisclosed(a, dir, r)
	}
	out := cli.PackageItem(r, !request.options.Unsigned)
	out["dir"] = dir
	if len(request.leftOut) > 0 {
		out["partial"], out["leftOut"] = true, request.leftOut
	}
	return a.Print(out, func(w io.Writer) {
		fmt.Fprintf(w, "%s seq=%d\n", cli.PackageCounts(r), r.Position)
		for _, why := range request.leftOut {
			fmt.Fprintf(w, "partial: %s\n", cli.OneLine(why))
		}
	})
}

// noteDisclosed tells the exporter that the proofs name more than the selection.
func noteDisclosed(a *cli.App, dir string, r *pack.Report) {
	if slices.Contains(r.Notes, layout.GuessableNote) {
		a.Talk("note: the proofs name some keys outside the selection, with hashes that give away a value in clear text to whoever can guess it; report.txt counts them, and %s lists them",
			notice.Run("graven verify %s --vkey @FILE -o json", cli.Quote(cli.OneLine(dir))))
	}
}
