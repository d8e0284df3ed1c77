package main

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"os"
	"regexp"
	"strings"
	"sync"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"graven/proof"
)

// app is one run of the command: where it reads and writes, and its settings.
type app struct {
	in       io.Reader
	out, err io.Writer
	conf     config
	now      time.Time            // when it began: an age that is given twice means one moment
	bar      *progress            // what shows on the terminal now, if anything
	signer   *proof.MessageSigner // that was read for --sign; nil: none yet
	exposed  sync.Once            // says that a token is sent without TLS
}

// args is cobra's check of arguments as an error of use.
func args(check cobra.PositionalArgs) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		if err := check(cmd, args); err != nil {
			return usage("%w; usage: %s", err, cmd.UseLine())
		}
		return nil
	}
}

// buffered runs fn with a buffer before standard output.
func (a *app) buffered(fn func() error) error {
	to := a.out
	b := bufio.NewWriterSize(to, 64<<10)
	a.out = b
	defer func() { a.out = to }()
	err := fn()
	return errors.Join(err, b.Flush())
}

// talk says something to the person, not to the script.
func (a *app) talk(format string, args ...any) {
	if a.bar != nil {
		a.bar.end()
	}
	fmt.Fprintln(a.err, signingKey.ReplaceAllString(fmt.Sprintf(format, args...), "PRIVATE+KEY+… (a signing key, which is not shown)"))
}

// signingKey finds a key that somebody gave where something else was wanted: it is
// not to stand in a terminal's history or a log.
var signingKey = regexp.MustCompile(`PRIVATE\+KEY\+[^"'\s]*`)

// isTerminal reports whether w is a terminal, for progress and colour.
func isTerminal(w any) bool {
	f, ok := w.(*os.File)
	return ok && term.IsTerminal(int(f.Fd())) && os.Getenv("TERM") != "dumb"
}

// bold is for the few words that must not be overlooked.
func (a *app) bold(s string) string {
	if a.conf.NoColor || !isTerminal(a.out) {
		return s
	}
	return "\x1b[1m" + s + "\x1b[0m"
}

// oneLine keeps text from outside from moving the cursor, and from looking like
// other text: directions, what shows nothing, and all but the plain blank are
// replaced.
func oneLine(s string) string {
	return strings.Map(func(r rune) rune {
		if !visible(r) {
			return utf8.RuneError
		}
		return r
	}, s)
}

// visible reports whether something is seen of a rune where it stands; the blank counts.
func visible(r rune) bool {
	const blankBraille = '\u2800'
	return unicode.IsPrint(r) && r != blankBraille && !unicode.In(r, unicode.Other_Default_Ignorable_Code_Point, unicode.Variation_Selector)
}
