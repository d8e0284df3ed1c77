package sqlcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/sqlcmd/tableload"
	"graven/cmd/graven/internal/sqlcmd/tabular"
	"graven/internal/sql"
	"graven/internal/sql/sqlstate"
	"graven/internal/sql/wire"
	"graven/internal/util/spool"
)

func loadCommand(a *cli.App) *cobra.Command {
	var o tableload.Options
	var dryRun bool
	var reason string
	cmd := &cobra.Command{
		Use:   "load TABLE FILE",
		Short: "Load a CSV, TSV or JSON Lines file into a table",
		Long: "Load the rows of FILE into an SQL table. FILE is CSV, TSV or JSON Lines; - is standard input. It is\n" +
			"read as UTF-8, unless its byte order mark or --encoding says otherwise. The delimiter, the header and\n" +
			"the spelling of numbers and dates are detected. If the file has two readings, as 03/04/2021 has,\n" +
			"nothing is written, and the error names the flag to set.\n\n" +
			"All rows are checked against the table's constraints, and then committed in batches. After an\n" +
			"interruption, the same command resumes. Rows that are already loaded are not loaded again.\n" +
			"\"graven manual load\" has the details.",
		Example: "  graven load orders orders.csv --create --key id\n" +
			"  graven load orders export.csv --date-order dmy --decimal comma\n" +
			"  gunzip -c events.jsonl.gz | graven load events -",
		Args: cli.Args(cobra.ExactArgs(2)),
		RunE: func(cmd *cobra.Command, argv []string) error {
			o.Table = argv[0]
			return loadFile(cmd.Context(), a, argv[1], o, reason, dryRun)
		},
	}
	f := cmd.Flags()
	f.BoolVar(&o.Create, "create", false, "create the table from the file, unless it exists")
	f.StringSliceVar(&o.Key, "key", nil, "with --create, make these `COLUMNS` the primary key")
	f.StringArrayVar(&o.Types, "type", nil, "set a new column's type as `COLUMN=TYPE`, or confirm an existing one's; can be repeated")
	f.StringVar(&o.Class, "class", "", "with --create, encrypt the rows in this retention `CLASS`")
	f.StringVar(&o.SubjectColumn, "subject-column", "", "with --class, the `COLUMN` that names the person whom each row is about")
	f.BoolVar(&dryRun, "dry-run", false, "examine the file and report what would be loaded, without writing")
	f.StringVar(&o.Format, "format", "", "read the file in this `FORMAT`: csv, tsv or jsonl")
	f.StringVar(&o.Encoding, "encoding", "", "the `NAME` of the file's encoding, such as windows-1250 or shift_jis; the default is utf-8")
	f.StringVar(&o.Delimiter, "delimiter", "", "the `CHARACTER` between values, or tab, or none")
	f.StringVar(&o.Quote, "quote", "", "the `CHARACTER` around quoted values, or none; the default is the double quote")
	f.IntVar(&o.HeaderLine, "header-line", 0, "the names of the columns are on line `N`")
	f.BoolVar(&o.NoHeader, "no-header", false, "the file has no header, and its columns are in the table's order")
	f.IntVar(&o.FirstLine, "first-line", 0, "skip the rows before line `N`")
	f.IntVar(&o.LastLine, "last-line", 0, "skip the rows after line `N`")
	f.StringSliceVar(&o.Columns, "columns", nil, "the `NAMES` of the file's columns, in place of its header")
	f.StringArrayVar(&o.Ignore, "ignore", nil, "do not load this `COLUMN` of the file; can be repeated")
	f.StringArrayVar(&o.Nulls, "null", nil, "this `TEXT` means NULL, as an empty value does; can be repeated")
	f.BoolVar(&o.Trim, "trim", false, "remove white space around text values")
	f.StringVar(&o.Decimal, "decimal", "", "the decimal `MARK`: point or comma")
	f.BoolVar(&o.Round, "round", false, "round numbers and seconds that have more digits than their column keeps")
	f.StringVar(&o.DateOrder, "date-order", "", "the `ORDER` of day, month and year: dmy, mdy or ymd")
	f.IntVar(&o.FirstYear, "first-year", 0, "two-digit years are in the hundred years from `YEAR` on")
	f.StringVar(&o.TimeZone, "time-zone", "", "the `ZONE` of timestamps that have no UTC offset")
	f.IntVar(&o.BatchRows, "batch", 0, "commit at most `N` rows at a time; the default and the maximum is 5000")
	f.BoolVar(&o.Again, "again", false, "add every row of the file, even if it was loaded before")
	f.BoolVar(&o.Resume, "resume", false, "skip the first rows if they were loaded from another file, or deleted since")
	cli.WriteReasonFlag(cmd, &reason)
	return cmd
}

func loadFile(ctx context.Context, a *cli.App, name string, o tableload.Options, reason string, dryRun bool) error {
	data, source, release, err := rereadable(ctx, a, name)
	if err != nil {
		return err
	}
	defer release()
	if o.Source = strings.ToValidUTF8(source, "\uFFFD"); name == "-" {
		name = "standard input"
	}
	bar := a.NewProgress("")
	defer func() { bar.End() }()
	o.Note = func(text string) { a.Talk("note: %s", cli.OneLine(text)) }
	o.Progress = func(what string, done, size int64) {
		if what != bar.What {
			bar.End()
			bar = a.NewProgress(what)
		}
		bar.Show(0, done, size)
	}
	// A dry run also opens the vault for writing, because only then can it check an insert.
	return withSQL(ctx, a, loads, map[string]string{wire.BatchParameter: "on", sql.ReasonSetting: reason}, func(ctx context.Context, s *sqlSession) error {
		if s.server != nil {
			o.Writer = s.server
		}
		load, err := tableload.Prepare(ctx, s.Session, data, o)
		if err != nil {
			return loadError(name, interruption(ctx, err))
		}
		if load.Create != "" {
			a.Talk("%s", cli.OneLine(load.Create))
		}
		if err := load.Check(ctx); err != nil {
			a.Talk("Nothing was written.")
			return loadError(name, interruption(ctx, err))
		}
		added := load.Rows - load.Loaded
		if !dryRun {
			if added, err = load.Run(ctx); err != nil {
				if sqlstate.Of(err) == sqlstate.Unknown {
					a.Talk("note: the last batch may have been committed too; a resumed load finds that out")
				}
				when := ", after you have fixed the cause of the error"
				if ctx.Err() != nil {
					when = ""
				}
				a.Talk("%d of %d rows are loaded. Run the same command again to resume%s.", load.Loaded+added, load.Rows, when)
				return loadError(name, interruption(ctx, err))
			}
		}
		bar.End()
		return printLoad(a, load, added, dryRun)
	})
}

func printLoad(a *cli.App, load *tableload.Load, added int64, dryRun bool) error {
	if load.Loaded > 0 && added == 0 {
		which := "of this file"
		if last := load.LastLine(); last > 0 {
			which = fmt.Sprintf("up to line %d, where --last-line stops,", last)
		}
		a.Talk("note: every row %s is already loaded; set --again to add them again", which)
	}
	result := map[string]any{"table": load.Table(), "rows": added, "skipped": load.Loaded, "created": load.Create != "", "dry_run": dryRun}
	return a.Print(result, func(w io.Writer) {
		verb := "loaded"
		if dryRun {
			verb = "would load"
		}
		fmt.Fprintf(w, "%s %s into %s", verb, cli.CountOf(int(added), "row"), cli.OneLine(load.Table()))
		if load.Loaded > 0 {
			fmt.Fprintf(w, ", after %d that were loaded before", load.Loaded)
		}
		fmt.Fprintln(w)
	})
}

// loadError names the file in an error, and makes a mistake in the file or the flags a usage error.
func loadError(name string, err error) error {
	if _, ok := errors.AsType[*tabular.Error](err); ok {
		return cli.Usage("%s: %w", name, err)
	}
	if _, ok := errors.AsType[*tableload.RowError](err); ok {
		return fmt.Errorf("%s: %w", name, err)
	}
	return err
}

// rereadable opens a file, or standard input for "-", so that it can be read several times. Anything
// but a regular file is first copied to an encrypted temporary file, and has no path.
func rereadable(ctx context.Context, a *cli.App, name string) (data *io.SectionReader, path string, release func(), err error) {
	if info, err := os.Stat(name); name != "-" && err == nil && info.Mode().IsRegular() && !strings.HasPrefix(name, "/dev/") {
		f, err := os.Open(name)
		if err != nil {
			return nil, "", nil, err
		}
		path, _ = filepath.Abs(name)
		return io.NewSectionReader(f, 0, info.Size()), cmp.Or(path, name), func() { _ = f.Close() }, nil
	}
	in, err := a.Input(ctx, []string{name}, 0)
	if err != nil {
		return nil, "", nil, err
	}
	defer in.Close()
	f, err := cli.MakeTempFile("graven-load")
	if err != nil {
		return nil, "", nil, err
	}
	removed := os.Remove(f.Name()) == nil // at once where the system allows it, so that a kill leaves nothing
	release = func() {
		if _ = f.Close(); !removed {
			_ = os.Remove(f.Name())
		}
	}
	copied := spool.New(f)
	if _, err = io.Copy(copied, in); err != nil {
		release()
		return nil, "", nil, err
	}
	return copied.Reader(), "", release, nil
}
