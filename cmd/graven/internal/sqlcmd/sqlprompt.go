package sqlcmd

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"

	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/sqlcmd/sqlscript"
)

// converse runs statements as they are typed. One that fails ends nothing.
func converse(ctx context.Context, a *cli.App, s *sqlSession) error {
	in := cli.UntilDone(ctx, a.In)
	defer in.Close()
	p := &prompter{a: a, in: bufio.NewReader(in)}
	p.scanner = sqlscript.NewScanner(p, sqlscript.Options{OnStdin: true})
	a.Talk("End each statement with a semicolon. Type \\q or press Ctrl-D to quit.")
	for {
		c, err := p.scanner.Next()
		if p.err != nil { // a statement without its semicolon does not run
			if errors.Is(p.err, io.EOF) {
				return nil
			}
			return p.err
		}
		if c.Data != nil {
			a.Talk(`Type the rows; end them with \. on a line of its own.`)
		}
		if err == nil {
			_, err = runCommand(ctx, a, s, &c)
		}
		if mistake, ok := errors.AsType[*sqlscript.Error](err); ok {
			err = mistake.Err
		}
		if err != nil {
			a.Talk("%v", err)
		}
	}
}

// prompter reads a terminal line by line, and shows a prompt before each.
type prompter struct {
	a       *cli.App
	in      *bufio.Reader
	scanner *sqlscript.Scanner
	rest    string
	err     error
}

func (p *prompter) Read(b []byte) (int, error) {
	if p.rest == "" && p.err == nil {
		pending := p.scanner.Pending()
		fmt.Fprint(p.a.Err, p.a.Conf.Vault+map[bool]string{false: "=> ", true: "-> "}[pending])
		p.rest, p.err = p.in.ReadString('\n')
		if word := strings.TrimSpace(p.rest); !pending && (word == `\q` || word == "exit" || word == "quit") {
			p.rest, p.err = "", io.EOF
		}
	}
	if p.rest == "" {
		return 0, p.err
	}
	n := copy(b, p.rest)
	p.rest = p.rest[n:]
	return n, nil
}
