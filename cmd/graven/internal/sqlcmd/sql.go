package sqlcmd

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"graven"
	"graven/client"
	"graven/client/sqlview"
	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/target"
	"graven/sql"
	"graven/sql/sqlstate"
)

func sqlCommand(a *cli.App) *cobra.Command {
	var file string
	cmd := &cobra.Command{
		Use:   "sql [STATEMENT | -f FILE]",
		Short: "Query or change the vault's tables with SQL",
		Long: "Run SQL statements, in the PostgreSQL dialect, on the vault's tables. Without STATEMENT or -f, they are\n" +
			"read from standard input; on a terminal you get an interactive prompt. Each statement is its own\n" +
			"transaction unless you use BEGIN, and the first error ends a script. docs/sql.md lists the supported SQL.\n\n" +
			"COPY in STATEMENT reads standard input or writes standard output. In a script, the rows of COPY FROM\n" +
			"STDIN follow the statement, as pg_dump writes them. \\copy reads or writes a file, as in psql.\n" +
			"docs/load.md has examples. For a file from a spreadsheet, use \"graven load\".\n\n" +
			"With --server, queries run on this machine, over rows that the server has proven. To change tables\n" +
			"on a server, use psql or another PostgreSQL client; see \"graven serve --sql-listen\".",
		Example: "  graven sql 'CREATE TABLE orders (id int PRIMARY KEY, name text)'\n" +
			"  graven sql \"SELECT * FROM orders AS OF SYSTEM TIME '2026-11-21'\"\n" +
			"  graven sql 'COPY orders FROM STDIN (FORMAT csv, HEADER)' < orders.csv\n" +
			"  graven sql -f dump.sql\n" +
			"  graven sql \"SELECT graven_prove('SELECT * FROM orders WHERE id < 10')\" > rows.proof",
		Annotations: cli.CSVAnnotation(),
		Args:        cli.ArgsWithHint(cobra.MaximumNArgs(1), "Put the statement in quotes, for example: graven sql 'SELECT 1'"),
		RunE: func(cmd *cobra.Command, argv []string) error {
			switch ctx, given := cmd.Context(), cmd.Flags().Changed("file"); {
			case given && len(argv) > 0:
				return cli.Usage("give either STATEMENT or -f FILE, not both")
			case given && file == "":
				return cli.Usage("--file is empty; give the name of a script, or - for standard input")
			case len(argv) > 0:
				return runArgument(ctx, a, argv[0])
			case given:
				return runFile(ctx, a, file)
			case cli.IsTerminal(a.In):
				return withSQL(ctx, a, true, func(ctx context.Context, s sqlSession) error { return converse(ctx, a, s) })
			default:
				return runFile(ctx, a, "-")
			}
		},
	}
	cmd.Flags().StringVarP(&file, "file", "f", "", "run the script in `FILE`; - is standard input")
	return cmd
}

// sqlSession is a session of the vault here, or of a server's, which only reads.
type sqlSession struct {
	*sql.Session
	server *client.Client // nil: there is none
}

// withSQL opens a session.
func withSQL(ctx context.Context, a *cli.App, writes bool, do func(ctx context.Context, s sqlSession) error) error {
	on := func(l sql.Ledger, server *client.Client) (err error) {
		db, err := sql.Open(l, sql.Options{Rand: rand.Reader, Now: time.Now, Name: a.Conf.Vault, ReadOnly: a.Conf.Server != ""})
		if err != nil {
			return err
		}
		s, err := db.Session(a.Conf.Actor)
		if err != nil {
			return err
		}
		defer func() { err = errors.Join(err, s.Close()) }()
		s.Notify = func(severity string, what *sqlstate.Error) {
			a.Talk("%s: %s", severity, cli.OneLine(strings.TrimSuffix(what.Error(), " ("+what.Code+")")))
		}
		return do(ctx, sqlSession{s, server})
	}
	if a.Conf.Server == "" {
		err := target.WithVault(ctx, a, !writes, func(v *graven.Vault) error {
			return on(target.SignedTables(a, v), nil)
		})
		if errors.Is(err, graven.ErrLocked) {
			err = cli.WithHint(err, "If that process is graven serve, change tables with psql or another PostgreSQL client, at the server's --sql-listen address.")
		}
		return err
	}
	r, err := target.Dial(ctx, a)
	if err != nil {
		return err
	}
	return on(&sqlview.Ledger{Client: r.Client, Context: ctx}, r.Client)
}

// refresh lets the next statement see the server's newest state. A transaction stays where it began.
func (s sqlSession) refresh(ctx context.Context) error {
	if s.server == nil || s.Status() != 'I' {
		return nil
	}
	if err := s.server.Update(ctx); err != nil {
		return target.Answered(err)
	}
	return nil
}

// A result is printed in blocks of so many rows or bytes. A result of one block appears whole or not at all.
const (
	ResultRows  = 10_000
	resultBytes = 8 << 20
)

// oneStatement runs a statement and prints its rows.
func oneStatement(ctx context.Context, a *cli.App, s sqlSession, st sql.Statement) (err error) {
	if err := s.refresh(ctx); err != nil {
		return err
	}
	p, err := s.Prepare(st, nil)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, p.Close()) }()
	if len(p.Params()) > 0 {
		return sqlstate.New(sqlstate.UndefinedParameter, "there is no parameter $1")
	}
	columns := p.Columns()
	var names []string
	var numeric []bool
	for _, c := range columns {
		names, numeric = append(names, c.Name), append(numeric, c.Type.IsNumber())
	}
	var rows [][]*string
	size, first := 0, true
	tag, err := p.Run(ctx, nil, func(row []any) error {
		if len(columns) == 0 {
			return nil
		}
		if len(rows) == ResultRows || size >= resultBytes {
			if err := printResult(a, names, rows, numeric, first, false); err != nil {
				return err
			}
			rows, size, first = rows[:0], 0, false
		}
		out := make([]*string, len(row))
		for i, v := range row {
			if v != nil {
				text := s.FormatValue(columns[i].Type, v)
				out[i], size = &text, size+len(text)
			}
		}
		rows = append(rows, out)
		return nil
	})
	if err != nil {
		return err
	}
	if len(columns) == 0 {
		a.Talk("%s", tag)
		return nil
	}
	return printResult(a, names, rows, numeric, first, true)
}

// printResult prints a block of rows: a table, CSV, or with --output json an object each. One value alone is
// printed as it is: a proof, for a file.
func printResult(a *cli.App, names []string, rows [][]*string, numeric []bool, first, last bool) error {
	switch {
	case a.CSV():
		return a.PrintRowsCSV(names, rows, numeric, first)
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
