package cli

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"os"
	"regexp"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"graven/internal/format/notice"
	"graven/internal/format/proof"
	"graven/internal/format/record"
	"graven/internal/server/storesocket"
	"graven/internal/util/platform"
)

// App is one run of the command: where it reads and writes, and its settings. Conf does not change after startup;
// [App.With] gives other settings to a part of the run.
type App struct {
	In       io.Reader
	Out, Err io.Writer
	Conf     Config
	Now      time.Time            // when it began: an age that is given twice means one moment
	bar      *ProgressBar         // what shows on the terminal now, if anything
	Signer   *proof.MessageSigner // that was read for --sign; nil: none yet
	Socket   *storesocket.Client  // of the store's own server, if the run has chosen to go through it
	Waited   time.Duration        // of --lock-wait, while the run looked for that server
	warnings warnings
	short    shortfalls
	line     commandLine

	keyWarnings warnings

	screenBuffer *bufio.Writer // the buffer of [App.Buffered], if it leads to a terminal

	unverified string // the last such note, which is not repeated for each vault
	parent     *App   // that this one is a copy of, if any; bar and the notes are those of the root
}

// Args is cobra's check of arguments as an error of use.
func Args(check cobra.PositionalArgs) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		if err := check(cmd, args); err != nil {
			takesNone := len(args) > 0 && check(cmd, nil) == nil && check(cmd, args[:1]) != nil
			if takesNone && !cmd.HasSubCommands() { // cobra would call the argument an unknown command
				err = fmt.Errorf("unexpected argument %q", args[0])
			}
			return Usage("%w; usage: %s", err, Synopsis(cmd))
		}
		return nil
	}
}

// Synopsis returns the forms of a command on one line, for an error message.
func Synopsis(cmd *cobra.Command) string { return strings.ReplaceAll(cmd.UseLine(), "\n  ", ", or ") }

// Buffered runs fn with a buffer before standard output.
func (a *App) Buffered(fn func() error) error {
	b := bufio.NewWriterSize(a.Out, 64<<10)
	if a.ForPerson() {
		outer := a.root().screenBuffer
		a.root().screenBuffer = b
		defer func() { a.root().screenBuffer = outer }()
	}
	defer a.redirect(b)()
	err := fn()
	return errors.Join(err, b.Flush())
}

// redirect replaces the standard output of a and of those that it is a copy of, so that their lines stay in order.
func (a *App) redirect(to io.Writer) (undo func()) {
	if a == nil {
		return func() {}
	}
	before, undoParent := a.Out, a.parent.redirect(to)
	a.Out = to
	return func() {
		a.Out = before
		undoParent()
	}
}

// Talk says something to the person, not to the script. It completes the commands that it suggests; see [App.Suggest].
func (a *App) Talk(format string, args ...any) { a.say(a.Suggest(notice.Sprintf(format, args...))) }

func (a *App) say(text string) {
	if bar := a.root().bar; bar != nil {
		bar.End()
	}
	fmt.Fprintln(a.Err, signingKey.ReplaceAllString(text, "PRIVATE+KEY+… (a signing key, which is not shown)"))
}

// signingKey finds a key that somebody gave where something else was wanted: it is
// not to stand in a terminal's history or a log.
var signingKey = regexp.MustCompile(`PRIVATE\+KEY\+[^"'\s]*`)

// takesEscapes reports whether w is a terminal that interprets ANSI escape sequences.
func takesEscapes(w io.Writer) bool { return IsTerminal(w) && platform.EnableEscapes(w.(*os.File)) }

// IsTerminal reports whether w is a terminal, for progress and colour.
func IsTerminal(w any) bool {
	f, ok := w.(*os.File)
	return ok && term.IsTerminal(int(f.Fd())) && os.Getenv("TERM") != "dumb"
}

// Bold is for the few words that must not be overlooked.
func (a *App) Bold(s string) string {
	if a.Conf.NoColor || !takesEscapes(a.Out) {
		return s
	}
	return "\x1b[1m" + s + "\x1b[0m"
}

// OneLine keeps text from outside from moving the cursor, and from looking like
// other text: directions, what shows nothing, and all but the plain blank are
// replaced.
func OneLine(s string) string {
	return strings.Map(func(r rune) rune {
		if !record.Visible(r) {
			return utf8.RuneError
		}
		return r
	}, s)
}
