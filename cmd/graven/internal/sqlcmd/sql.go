package sqlcmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"graven/cmd/graven/internal/cli"
	"graven/internal/format/csvcell"
	"graven/internal/format/notice"
	"graven/internal/format/record"
	"graven/internal/sql"
	"graven/internal/sql/sqlstate"
	"graven/internal/sql/types"
)

func sqlCommand(a *cli.App) *cobra.Command {
	var file, reason, claimedActor string
	cmd := &cobra.Command{
		Use:   "sql [STATEMENT | -f FILE]",
		Short: "Query or change the vault's tables with SQL",
		Long: "Run SQL statements, in the PostgreSQL dialect, on the vault's tables. Without STATEMENT or -f, they are\n" +
			"read from standard input; on a terminal you get an interactive prompt. Each statement is its own\n" +
			"transaction unless you use BEGIN, and the first error ends a script. \"graven manual sql\" lists the supported SQL.\n\n" +
			"COPY in STATEMENT reads standard input or writes standard output. In a script, the rows of COPY FROM\n" +
			"STDIN follow the statement, as pg_dump writes them. \\copy reads or writes a file, as in psql.\n" +
			"\"graven manual load\" has examples. For a file from a spreadsheet, use \"graven load\".\n\n" +
			"With --server, the server runs the changes, and what it reports of them is unverified. Queries run on\n" +
			"this machine, over rows that the server has proven. A note marks each result that has no proof,\n" +
			"such as that of RETURNING.",
		Example: "  graven sql 'CREATE TABLE orders (id int PRIMARY KEY, name text)'\n" +
			"  graven sql \"SELECT * FROM orders AS OF SYSTEM TIME '2026-11-21'\"\n" +
			"  graven sql 'COPY orders FROM STDIN (FORMAT csv, HEADER)' < orders.csv\n" +
			"  graven sql -f dump.sql\n" +
			"  graven sql \"SELECT graven_prove('SELECT * FROM orders WHERE id < 10')\" > rows.proof",
		Annotations: cli.CSVAnnotation(),
		Args:        cli.ArgsWithHint(cobra.MaximumNArgs(1), "Put the statement in quotes, for example: ", notice.Run("graven sql 'SELECT 1'")),
		RunE: func(cmd *cobra.Command, argv []string) error {
			settings := map[string]string{sql.ReasonSetting: reason}
			if cmd.Flags().Changed("claimed-actor") {
				if err := record.CheckClaimedActor(claimedActor); err != nil {
					return cli.Usage("--claimed-actor: %w", err)
				}
				settings[sql.ClaimedActorSetting] = claimedActor
			}
			switch ctx, given := cmd.Context(), cmd.Flags().Changed("file"); {
			case given && len(argv) > 0:
				return cli.Usage("give either STATEMENT or -f FILE, not both")
			case given && file == "":
				return cli.Usage("--file is empty; give the name of a script, or - for standard input")
			case len(argv) > 0:
				return runArgument(ctx, a, argv[0], settings)
			case given:
				return runFile(ctx, a, file, settings)
			case cli.IsTerminal(a.In):
				return withSQL(ctx, a, mayWrite, settings, func(ctx context.Context, s *sqlSession) error { return converse(ctx, a, s) })
			default:
				return runFile(ctx, a, "-", settings)
			}
		},
	}
	cmd.Flags().StringVarP(&file, "file", "f", "", "run the script in `FILE`; - is standard input")
	cli.WriteReasonFlag(cmd, &reason)
	cmd.Flags().StringVar(&claimedActor, "claimed-actor", "", "the person for whom the changes are made; it is recorded beside the actor")
	return cmd
}

// A result is printed in blocks of so many rows or bytes. A result of one block appears whole or not at all.
const (
	ResultRows  = 10_000
	resultBytes = 8 << 20
)

// result collects the rows of a statement, and prints full blocks.
type result struct {
	a     *cli.App
	names []string
	kinds []csvcell.Kind
	rows  [][]*string
	size  int
	begun bool // a block has been printed
}

func (r *result) column(name string, t types.Type) {
	r.names, r.kinds = append(r.names, name), append(r.kinds, csvcell.OfColumn(t.String()))
}

func (r *result) add(row []*string) error {
	if len(r.names) == 0 {
		return nil
	}
	if len(r.rows) == ResultRows || r.size >= resultBytes {
		if err := printResult(r.a, r.names, r.rows, r.kinds, !r.begun, false); err != nil {
			return err
		}
		r.rows, r.size, r.begun = r.rows[:0], 0, true
	}
	for _, text := range row {
		if text != nil {
			r.size += len(*text)
		}
	}
	r.rows = append(r.rows, row)
	return nil
}

// end prints the last block, or the tag of a statement without columns.
func (r *result) end(tag string, err error) error {
	if err != nil {
		return err
	}
	if len(r.names) == 0 {
		r.a.Talk("%s", tag)
		return nil
	}
	return printResult(r.a, r.names, r.rows, r.kinds, !r.begun, true)
}

// oneStatement runs a statement and prints its rows.
func oneStatement(ctx context.Context, a *cli.App, s *sqlSession, st sql.Statement) (err error) {
	p, err := s.Prepare(st, nil)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, p.Close()) }()
	if len(p.Params()) > 0 {
		return sqlstate.New(sqlstate.UndefinedParameter, "there is no parameter $1")
	}
	out := &result{a: a}
	describe := func(columns []sql.Column) {
		for _, c := range columns {
			out.column(c.Name, c.Type)
		}
	}
	return out.end(p.RunDescribing(ctx, nil, describe, func(row []any) error {
		texts := make([]*string, len(p.Columns()))
		for i, c := range p.Columns() {
			if row[i] != nil {
				texts[i] = new(s.FormatValue(c.Type, row[i]))
			}
		}
		return out.add(texts)
	}))
}

// printResult prints a block of rows: a table, CSV, or with --output json an object each. One value alone is
// printed as it is: a proof, for a file.
func printResult(a *cli.App, names []string, rows [][]*string, kinds []csvcell.Kind, first, last bool) error {
	switch {
	case a.CSV():
		return a.PrintRowsCSV(names, rows, kinds, first)
	case a.JSON():
		names = distinctNames(names)
		return a.Buffered(func() error {
			for _, row := range rows {
				one := map[string]any{}
				for i, name := range names {
					one[name] = row[i]
				}
				if err := a.Print(one, nil); err != nil {
					return err
				}
			}
			return nil
		})
	}
	return a.Print(nil, func(w io.Writer) {
		if first && last && len(rows) == 1 && len(names) == 1 && rows[0][0] != nil && strings.Contains(*rows[0][0], "\n") {
			text := *rows[0][0]
			if cli.ReachesTerminal(a.Out) {
				text = cli.EscapeText(text, "\t\n")
			}
			fmt.Fprint(w, text)
			return
		}
		var table strings.Builder
		cli.PrintRows(&table, names, rows)
		text := table.String()
		if !first {
			_, text, _ = strings.Cut(text, "\n")
		}
		fmt.Fprint(w, text)
	})
}

// distinctNames renames columns that would overwrite each other in a JSON object. The last one
// keeps the name, and earlier ones get their column number: id_1, id.
func distinctNames(names []string) []string {
	out := slices.Clone(names)
	for i := range out {
		for slices.Contains(out[i+1:], out[i]) || slices.Contains(out[:i], out[i]) {
			out[i] += fmt.Sprint("_", i+1)
		}
	}
	return out
}
