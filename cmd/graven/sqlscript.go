package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"

	"graven/internal/sqlscript"
	"graven/sql"
	"graven/sql/syntax"
	"graven/textfile"
)

// scriptSource says how errors refer to a script.
type scriptSource struct {
	file     string // empty: standard input, or an argument
	numbered bool   // errors name their line
}

// runArgument runs the statements in a command-line argument.
func (a *app) runArgument(ctx context.Context, text string) error {
	source := scriptSource{numbered: strings.Contains(strings.TrimSpace(text), "\n")}
	return a.runScript(ctx, strings.NewReader(text), source, sqlscript.Options{Argument: true})
}

// runFile runs the script in a file, or for "-" on standard input.
func (a *app) runFile(ctx context.Context, name string) error {
	in, err := a.input(ctx, []string{name}, 0)
	if err != nil {
		return err
	}
	defer in.Close()
	source := scriptSource{numbered: true}
	if name != "-" {
		source.file = name
	}
	return a.runScript(ctx, textfile.NewReader(in), source, sqlscript.Options{OnStdin: name == "-"})
}

// runScript runs commands until one fails. A syntax error in the part that is read ahead lets none run.
func (a *app) runScript(ctx context.Context, in io.Reader, source scriptSource, o sqlscript.Options) error {
	writes := false
	o.Inspect = func(st sql.Statement) { writes = writes || sql.Writes(st) }
	script, err := sqlscript.Open(in, o)
	if err != nil {
		return source.unreadable(err)
	}
	if a.conf.Server != "" && writes {
		return usage("with --server, graven sql can only read; to change tables, use psql with the address given to graven serve --sql-listen")
	}
	writes = writes || !script.Whole()
	return a.withSQL(ctx, writes, func(ctx context.Context, s sqlSession) error {
		for {
			c, err := script.Next()
			if errors.Is(err, io.EOF) {
				break
			} else if err != nil {
				return source.unreadable(err)
			}
			if line, err := a.runCommand(ctx, s, &c); err != nil {
				return source.failed(ctx, line, err)
			}
		}
		if writes && s.Status() != 'I' {
			a.talk("note: the statements end inside a transaction, so its changes were rolled back; add COMMIT to keep them")
		}
		return nil
	})
}

// runCommand runs one command of a script. line is the script's line that an error is about.
func (a *app) runCommand(ctx context.Context, s sqlSession, c *sqlscript.Command) (line int, err error) {
	if err := ctx.Err(); err != nil {
		return c.Line, err
	}
	switch c.Kind {
	case sqlscript.Skip:
		a.talk("note: skipped, because the vault is the database: %.100s", oneLine(c.Text))
		return c.Line, nil
	case sqlscript.Connect:
		return c.Line, a.reconnect(ctx, s, c.Text)
	}
	st, err := c.Parse()
	if err != nil {
		return c.Line, err
	}
	switch cp, isCopy := st.Statement.(*syntax.Copy); {
	case !isCopy:
		return c.Line, a.oneStatement(ctx, s, st)
	case cp.From:
		return a.copyFrom(ctx, s, cp, c)
	default:
		return c.Line, a.copyTo(ctx, s, cp, c.File)
	}
}

// reconnect resets the session, as a new connection of psql would.
func (a *app) reconnect(ctx context.Context, s sqlSession, database string) error {
	if s.Status() != 'I' {
		return errors.New(`\connect would roll back the open transaction; add COMMIT or ROLLBACK before it`)
	}
	if database != "" && database != a.conf.Vault {
		a.talk(`note: \connect %s continues in vault %s; choose the vault with --vault`, oneLine(database), a.conf.Vault)
	}
	p, err := s.Prepare(sql.Statement{Statement: &syntax.Discard{What: "all"}}, nil)
	if err != nil {
		return err
	}
	_, err = p.Run(ctx, nil, nil)
	return errors.Join(err, p.Close())
}

// unreadable turns a mistake in the script into a usage error.
func (s scriptSource) unreadable(err error) error {
	if mistake, ok := errors.AsType[*sqlscript.Error](err); ok {
		return usage("%w", s.at(mistake.Line, mistake.Err))
	}
	if s.file == "" {
		return textError("the SQL script", err)
	}
	return textError(s.file, err)
}

// failed adds the line to the error of a command.
func (s scriptSource) failed(ctx context.Context, line int, err error) error {
	if _, mistake := errors.AsType[*sqlscript.Error](err); mistake {
		return s.unreadable(err)
	}
	return s.at(line, interruption(ctx, err))
}

func (s scriptSource) at(line int, err error) error {
	switch {
	case !s.numbered:
		return err
	case s.file != "":
		return fmt.Errorf("%s: line %d: %w", s.file, line, err)
	}
	return fmt.Errorf("line %d: %w", line, err)
}
