package sqlcmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"

	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/sqlcmd/sqlscript"
	"graven/internal/sql"
	"graven/internal/sql/sqlstate"
	"graven/internal/sql/syntax"
	"graven/internal/util/textfile"
)

// scriptSource says how errors refer to a script.
type scriptSource struct {
	file     string // empty: standard input, or an argument
	numbered bool   // errors name their line
}

// runArgument runs the statements in a command-line argument.
func runArgument(ctx context.Context, a *cli.App, text string, settings map[string]string) error {
	source := scriptSource{numbered: strings.Contains(strings.TrimSpace(text), "\n")}
	return runScript(ctx, a, strings.NewReader(text), source, sqlscript.Options{Argument: true}, settings)
}

// runFile runs the script in a file, or for "-" on standard input.
func runFile(ctx context.Context, a *cli.App, name string, settings map[string]string) error {
	in, err := a.Input(ctx, []string{name}, 0)
	if err != nil {
		return err
	}
	defer in.Close()
	source := scriptSource{numbered: true}
	if name != "-" {
		source.file = name
	}
	return runScript(ctx, a, textfile.NewReader(in), source, sqlscript.Options{OnStdin: name == "-"}, settings)
}

// runScript runs commands until one fails. A syntax error in the part that is read ahead lets none run.
func runScript(ctx context.Context, a *cli.App, in io.Reader, source scriptSource, o sqlscript.Options, settings map[string]string) error {
	want := onlyReads
	o.Inspect = func(st sql.Statement) {
		if sql.Writes(st) {
			want = writes
		} else if a.Conf.Server != "" && (namesUser(st) || aboutServer(st.Statement)) {
			want = max(want, mayWrite) // only a session on the server tells the user's name
		} else if b, is := st.Statement.(*syntax.Begin); is && b.Isolation == "" {
			want = max(want, readsAtDefaultLevel)
		}
	}
	script, err := sqlscript.Open(in, o)
	if err != nil {
		return source.unreadable(err)
	}
	if !script.Whole() {
		want = max(want, mayWrite)
	}
	return withSQL(ctx, a, want, settings, func(ctx context.Context, s *sqlSession) error {
		for {
			c, err := script.Next()
			if errors.Is(err, io.EOF) {
				break
			} else if err != nil {
				return source.unreadable(err)
			}
			if line, err := runCommand(ctx, a, s, &c); err != nil {
				return source.failed(ctx, line, err)
			}
		}
		if want >= mayWrite && s.inTransaction() {
			return cli.Usage("the statements end inside a transaction, so its changes were rolled back; end it with COMMIT or ROLLBACK")
		}
		return nil
	})
}

// runCommand runs one command of a script. line is the script's line that an error is about.
func runCommand(ctx context.Context, a *cli.App, s *sqlSession, c *sqlscript.Command) (line int, err error) {
	if err := ctx.Err(); err != nil {
		return c.Line, err
	}
	switch c.Kind {
	case sqlscript.Skip:
		a.Talk("note: skipped, because the vault is the database: %.100s", cli.OneLine(c.Text))
		return c.Line, nil
	case sqlscript.Connect:
		return c.Line, reconnect(ctx, a, s, c.Text)
	}
	st, err := c.Parse()
	if err != nil {
		return c.Line, err
	}
	if s.server != nil {
		return s.route(ctx, a, st, c)
	}
	if err := s.refresh(ctx); err != nil {
		return c.Line, err
	}
	if line, err = runStatement(ctx, a, s, nil, st, c); s.noServer != nil && sqlstate.Of(err) == sqlstate.ReadOnlyTransaction {
		err = fmt.Errorf("cannot write through the server: %w", s.noServer)
	}
	return line, err
}

// runStatement runs a command's statement on the server, or here if server is nil.
func runStatement(ctx context.Context, a *cli.App, s *sqlSession, server *serverSession, st sql.Statement, c *sqlscript.Command) (line int, err error) {
	switch cp, isCopy := st.Statement.(*syntax.Copy); {
	case isCopy && cp.From:
		return copyFrom(ctx, a, s, server, cp, c)
	case isCopy:
		return c.Line, copyTo(ctx, a, s, server, cp, c)
	case server != nil:
		out := &result{a: a}
		return c.Line, out.end(server.show(ctx, st, c.Text, out, nil))
	}
	return c.Line, oneStatement(ctx, a, s, st)
}

// reconnect resets the session, as a new connection of psql would.
func reconnect(ctx context.Context, a *cli.App, s *sqlSession, database string) error {
	if s.inTransaction() {
		return errors.New(`\connect would roll back the open transaction; add COMMIT or ROLLBACK before it`)
	}
	if database != "" && database != a.Conf.Vault {
		a.Talk(`note: \connect %s continues in vault %s; choose the vault with --vault`, cli.OneLine(database), a.Conf.Vault)
	}
	if s.server != nil {
		if _, err := s.server.run(ctx, "DISCARD ALL", request{}); err != nil || s.unverified {
			return err
		}
	}
	return s.exec(ctx, sql.Statement{Statement: &syntax.Discard{What: "all"}})
}

// unreadable turns a mistake in the script into a usage error.
func (s scriptSource) unreadable(err error) error {
	if mistake, ok := errors.AsType[*sqlscript.Error](err); ok {
		return cli.Usage("%w", s.at(mistake.Line, mistake.Err))
	}
	if s.file == "" {
		return cli.TextError("the SQL script", err)
	}
	return cli.TextError(s.file, err)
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
