package main

import (
	"bufio"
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
)

func (a *app) sqlCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "sql [STATEMENT]",
		Short: "Query or change the vault's tables with SQL",
		Long: "Run SQL statements, in the PostgreSQL dialect, on the vault's tables. Without STATEMENT, they are\n" +
			"read from standard input; on a terminal you get an interactive prompt. Each statement is its own\n" +
			"transaction unless you use BEGIN. docs/sql.md lists the supported SQL.\n\n" +
			"With --server, queries run on this machine, over rows that the server has proven. To change tables\n" +
			"on a server, use psql or another PostgreSQL client; see \"graven serve --sql-listen\".",
		Example: "  graven sql 'CREATE TABLE orders (id int PRIMARY KEY, name text)'\n" +
			"  graven sql \"SELECT * FROM orders AS OF SYSTEM TIME '2026-11-21'\"\n" +
			"  graven sql \"SELECT graven_prove('SELECT * FROM orders WHERE id < 10')\" > rows.proof",
		Annotations: csvAnnotation(),
		Args:        argsWithHint(cobra.MaximumNArgs(1), "Put the statement in quotes, for example: graven sql 'SELECT 1'"),
		RunE: func(cmd *cobra.Command, argv []string) error {
			text := strings.Join(argv, "")
			if len(argv) == 0 && isTerminal(a.in) {
				return a.withSQL(cmd.Context(), true, a.converse)
			}
			if len(argv) == 0 {
				var err error
				if text, err = a.readScript(cmd.Context()); err != nil {
					return err
				}
			}
			script, err := parseScript(text, len(argv) == 0)
			if err != nil {
				return err
			}
			return a.sql(cmd.Context(), script)
		},
	}
}

func (a *app) sql(ctx context.Context, script *script) error {
	writes := slices.ContainsFunc(script.statements, sql.Writes)
	if a.conf.Server != "" && writes {
		return usage("with --server, graven sql can only read; to change tables, use psql with the address given to graven serve --sql-listen")
	}
	return a.withSQL(ctx, writes, func(ctx context.Context, s sqlSession) error {
		for i, st := range script.statements {
			if err := a.oneStatement(ctx, s, st); err != nil {
				return script.failed(i, err)
			}
		}
		if writes && s.Status() != 'I' {
			a.talk("note: the statements end inside a transaction, so its changes were rolled back; add COMMIT to keep them")
		}
		return nil
	})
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
			err = &advisedError{err, "If that process is graven serve, change tables with psql or another PostgreSQL client, at the server's --sql-listen address."}
		}
		return err
	}
	r, err := a.dial(ctx)
	if err != nil {
		return err
	}
	return on(&sqlview.Ledger{Client: r.c, Context: ctx}, r.c)
}

// converse runs statements as they are typed. One that fails ends nothing.
func (a *app) converse(ctx context.Context, s sqlSession) error {
	lines := make(chan string)
	go func() { // it may wait for a key when the command ends
		defer close(lines)
		for in := bufio.NewScanner(a.in); in.Scan(); {
			lines <- in.Text()
		}
	}()
	a.talk("End each statement with a semicolon. Type \\q or press Ctrl-D to quit.")
	for text := ""; ; {
		fmt.Fprint(a.err, a.conf.Vault+map[bool]string{true: "=> ", false: "-> "}[text == ""])
		var line string
		var more bool
		select {
		case <-ctx.Done():
			return ctx.Err()
		case line, more = <-lines:
		}
		if !more || text == "" && (line == `\q` || line == "exit" || line == "quit") {
			return nil
		}
		if text += line + "\n"; !strings.HasSuffix(strings.TrimSpace(text), ";") {
			continue
		}
		list, err := sql.Parse(text)
		for _, st := range list {
			if err == nil {
				err = a.oneStatement(ctx, s, st)
			}
		}
		if text = ""; err != nil {
			a.talk("%v", err)
		}
	}
}

// oneStatement runs a statement and prints its rows: a table, or with --output json an object each. One value alone is
// printed as it is: a proof, for a file.
func (a *app) oneStatement(ctx context.Context, s sqlSession, st sql.Statement) (err error) {
	if s.server != nil && s.Status() == 'I' { // a transaction stays where it began
		if err := s.server.Update(ctx); err != nil {
			return answered(err)
		}
	}
	p, err := s.Prepare(st, nil)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, p.Close()) }()
	columns := p.Columns()
	var names []string
	for _, c := range columns {
		names = append(names, c.Name)
	}
	var rows [][]*string
	tag, err := p.Run(ctx, nil, func(row []any) error {
		out := make([]*string, len(row))
		for i, v := range row {
			if v != nil {
				text := s.FormatValue(columns[i].Type, v)
				out[i] = &text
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
	if a.csv() {
		return a.printRowsCSV(names, rows)
	}
	if a.json() {
		names = distinctNames(names)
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
	}
	return a.print(nil, func(w io.Writer) {
		if len(rows) == 1 && len(names) == 1 && rows[0][0] != nil && strings.Contains(*rows[0][0], "\n") {
			text := *rows[0][0]
			if reachesTerminal(a.out) {
				text = escapeText(text, "\t\n")
			}
			fmt.Fprint(w, text)
			return
		}
		printRows(w, names, rows)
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
