package sqlcmd

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"sync"

	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/sqlcmd/sqlscript"
	"graven/internal/sql"
	"graven/internal/sql/sqlstate"
	"graven/internal/sql/syntax"
	"graven/internal/util/iox"
	"graven/internal/util/textfile"
)

// copyFrom runs a COPY FROM. line is the script's line that an error is about.
func copyFrom(ctx context.Context, a *cli.App, s *sqlSession, server *serverSession, st *syntax.Copy, c *sqlscript.Command) (line int, err error) {
	var in *sql.CopyIn
	if server == nil {
		if in, err = s.CopyIn(st); err != nil {
			return c.Line, err
		}
		defer func() { err = errors.Join(err, in.Close()) }()
	}
	data := c.Data
	if data == nil {
		file, err := copyInput(ctx, a, c.File)
		if err != nil {
			return c.Line, err
		}
		defer file.Close()
		if data = file; !st.Binary && st.Encoding == nil {
			data = textfile.NewReader(file)
		}
	}
	var tag string
	if server != nil {
		tag, err = server.run(ctx, c.Text, request{commits: server.status == 'I', data: data})
		line = server.line
	} else {
		var read iox.Counter
		bar := a.NewProgress("copying")
		defer bar.End()
		// The session's notices come from another goroutine, so progress is shown only between batches.
		tag, err = in.Load(ctx, io.TeeReader(data, &read), sql.CopyControl{Check: func() error {
			bar.Show(0, int64(read), -1)
			return nil
		}})
		line, _ = in.Failed()
		err = in.Told(err)
	}
	switch {
	case err == nil:
		a.Talk("%s", tag)
		return c.Line, nil
	case line == 0:
		return c.Line, err
	case c.Data != nil:
		return c.DataLine + line - 1, err
	case c.File != "":
		return c.Line, fmt.Errorf("%s: line %d: %w", c.File, line, err)
	}
	return c.Line, fmt.Errorf("standard input: line %d: %w", line, err)
}

// copyInput opens the file of a \copy, or standard input if there is none.
func copyInput(ctx context.Context, a *cli.App, file string) (io.ReadCloser, error) {
	if file != "" {
		return cli.OpenInput(ctx, expandHome(file))
	}
	if cli.IsTerminal(a.In) {
		a.Talk("Type the rows; end them with Ctrl-D.")
		return cli.UntilDone(ctx, a.In), nil
	}
	return a.Input(ctx, nil, 0)
}

// copyTo runs a COPY TO, into the command's file or, if it has none, to standard output.
func copyTo(ctx context.Context, a *cli.App, s *sqlSession, server *serverSession, st *syntax.Copy, c *sqlscript.Command) (err error) {
	run := func(ctx context.Context, give func([]byte) error) (string, error) {
		return server.show(ctx, sql.Statement{Statement: st}, c.Text, nil, give)
	}
	if server == nil {
		out, failed := s.CopyOut(st)
		if failed != nil {
			return failed
		}
		defer func() { err = errors.Join(err, out.Close()) }()
		run = out.Run
	}
	to, empty := a.Out, func() error { return nil }
	if c.File != "" {
		f, failed := os.OpenFile(expandHome(c.File), os.O_RDWR|os.O_CREATE, 0o600)
		if failed != nil {
			return failed
		}
		defer func() { err = errors.Join(err, f.Close()) }()
		if info, err := f.Stat(); err != nil || info.Mode().IsRegular() {
			empty = sync.OnceValue(func() error { return f.Truncate(0) }) // not before a server has accepted the statement
		}
		to = f
	} else if a.JSON() || a.CSV() {
		a.Talk("note: --output has no effect on COPY, which has its own FORMAT option")
	}
	terminal := cli.ReachesTerminal(to)
	if terminal && st.Binary {
		return cli.Usage("binary COPY data is not shown on a terminal; redirect it to a file")
	}
	w := bufio.NewWriterSize(to, 64<<10)
	tag, err := run(ctx, func(data []byte) error {
		if err := empty(); err != nil {
			return err
		}
		if terminal {
			data = []byte(cli.EscapeText(string(data), "\t\n"))
		}
		_, err := w.Write(data)
		return err
	})
	if err == nil {
		err = errors.Join(empty(), w.Flush())
	}
	if err == nil {
		a.Talk("%s", tag)
	}
	return err
}

// expandHome replaces ~/ at the start of a file name, as psql does.
func expandHome(name string) string {
	if rest, found := strings.CutPrefix(name, "~/"); found {
		if home, err := os.UserHomeDir(); err == nil {
			return filepath.Join(home, rest)
		}
	}
	return name
}

// interruption returns the context's error in place of the SQL error that a signal has caused.
func interruption(ctx context.Context, err error) error {
	if ctx.Err() != nil && sqlstate.Of(err) == sqlstate.Canceled {
		return ctx.Err()
	}
	return err
}
