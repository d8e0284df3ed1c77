package main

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
	"graven/sql"
	"graven/sql/sqlstate"
)

func (a *app) sqlCommand() *cobra.Command {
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
		Annotations: csvAnnotation(),
		Args:        argsWithHint(cobra.MaximumNArgs(1), "Put the statement in quotes, for example: graven sql 'SELECT 1'"),
		RunE: func(cmd *cobra.Command, argv []string) error {
			switch ctx, given := cmd.Context(), cmd.Flags().Changed("file"); {
			case given && len(argv) > 0:
				return usage("give either STATEMENT or -f FILE, not both")
			case given && file == "":
				return usage("--file is empty; give the name of a script, or - for standard input")
			case len(argv) > 0:
				return a.runArgument(ctx, argv[0])
			case given:
				return a.runFile(ctx, file)
			case isTerminal(a.in):
				return a.withSQL(ctx, true, a.converse)
			default:
				return a.runFile(ctx, "-")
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
func (a *app) withSQL(ctx context.Context, writes bool, do func(ctx context.Context, s sqlSession) error) error {
	on := func(l sql.Ledger, server *client.Client) (err error) {
		db, err := sql.Open(l, sql.Options{Rand: rand.Reader, Now: time.Now, Name: a.conf.Vault, ReadOnly: a.conf.Server != ""})
		if err != nil {
			return err
		}
		s, err := db.Session(a.conf.Actor)
		if err != nil {
			return err
		}
		defer func() { err = errors.Join(err, s.Close()) }()
		s.Notify = func(severity string, what *sqlstate.Error) {
			a.talk("%s: %s", severity, oneLine(strings.TrimSuffix(what.Error(), " ("+what.Code+")")))
		}
		return do(ctx, sqlSession{s, server})
	}
	if a.conf.Server == "" {
		err := a.withVault(ctx, !writes, func(v *graven.Vault) error {
			if a.conf.Sign != "" {
				return on(signedTables{sql.Vault{Vault: v}, a}, nil)
			}
			return on(sql.Vault{Vault: v}, nil)
		})
		if errors.Is(err, graven.ErrLocked) {
			err = withHint(err, "If that process is graven serve, change tables with psql or another PostgreSQL client, at the server's --sql-listen address.")
		}
		return err
	}
	r, err := a.dial(ctx)
	if err != nil {
		return err
	}
	return on(&sqlview.Ledger{Client: r.c, Context: ctx}, r.c)
}

// refresh lets the next statement see the server's newest state. A transaction stays where it began.
func (s sqlSession) refresh(ctx context.Context) error {
	if s.server == nil || s.Status() != 'I' {
		return nil
	}
	if err := s.server.Update(ctx); err != nil {
		return answered(err)
	}
	return nil
}

// A result is printed in blocks of so many rows or bytes. A result of one block appears whole or not at all.
const (
	resultRows  = 10_000
	resultBytes = 8 << 20
)

// oneStatement runs a statement and prints its rows.
func (a *app) oneStatement(ctx context.Context, s sqlSession, st sql.Statement) (err error) {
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
		if len(rows) == resultRows || size >= resultBytes {
			if err := a.printResult(names, rows, numeric, first, false); err != nil {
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
		a.talk("%s", tag)
		return nil
	}
	return a.printResult(names, rows, numeric, first, true)
}

// printResult prints a block of rows: a table, CSV, or with --output json an object each. One value alone is
// printed as it is: a proof, for a file.
func (a *app) printResult(names []string, rows [][]*string, numeric []bool, first, last bool) error {
	switch {
	case a.csv():
		return a.printRowsCSV(names, rows, numeric, first)
	case a.json():
		names = distinctNames(names)
		return a.buffered(func() error {
			for _, row := range rows {
				one := map[string]any{}
				for i, name := range names {
					one[name] = row[i]
				}
				if err := a.print(one, nil); err != nil {
					return err
				}
			}
			return nil
		})
	}
	return a.print(nil, func(w io.Writer) {
		if first && last && len(rows) == 1 && len(names) == 1 && rows[0][0] != nil && strings.Contains(*rows[0][0], "\n") {
			text := *rows[0][0]
			if reachesTerminal(a.out) {
				text = escapeText(text, "\t\n")
			}
			fmt.Fprint(w, text)
			return
		}
		var table strings.Builder
		printRows(&table, names, rows)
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
