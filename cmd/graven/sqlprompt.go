package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"

	"graven/internal/sqlscript"
)

// converse runs statements as they are typed. One that fails ends nothing.
func (a *app) converse(ctx context.Context, s sqlSession) error {
	in := untilDone(ctx, a.in)
	defer in.Close()
	p := &prompter{a: a, in: bufio.NewReader(in)}
	p.scanner = sqlscript.NewScanner(p, sqlscript.Options{OnStdin: true})
	a.talk("End each statement with a semicolon. Type \\q or press Ctrl-D to quit.")
	for {
		c, err := p.scanner.Next()
		if p.err != nil { // a statement without its semicolon does not run
			if errors.Is(p.err, io.EOF) {
				return nil
			}
			return p.err
		}
		if c.Data != nil {
			a.talk(`Type the rows; end them with \. on a line of its own.`)
		}
		if err == nil {
			_, err = a.runCommand(ctx, s, &c)
		}
		if mistake, ok := errors.AsType[*sqlscript.Error](err); ok {
			err = mistake.Err
		}
		if err != nil {
			a.talk("%v", err)
		}
	}
}

// prompter reads a terminal line by line, and shows a prompt before each.
type prompter struct {
	a       *app
	in      *bufio.Reader
	scanner *sqlscript.Scanner
	rest    string
	err     error
}

func (p *prompter) Read(b []byte) (int, error) {
	if p.rest == "" && p.err == nil {
		pending := p.scanner.Pending()
		fmt.Fprint(p.a.err, p.a.conf.Vault+map[bool]string{false: "=> ", true: "-> "}[pending])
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
