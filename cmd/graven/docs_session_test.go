package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"graven/cmd/graven/internal/cli"
	"graven/internal/testkit/proctest"
)

// docsSession runs the commands of a transcript in one temporary directory.
// Their graven is this test binary, which TestMain puts on the PATH.
type docsSession struct {
	dir     string
	env     []string
	piped   bool              // standard output is a pipe, and not a terminal
	whole   bool              // the terminal also gets standard error, and the page shows samples of ids and times
	actuals *strings.Replacer // of the server's address and token, as the page shows them
}

func newDocsSession(t *testing.T) *docsSession {
	// The client keeps the checkpoints that it has seen in XDG_STATE_HOME.
	env := append(docsEnv(), "XDG_STATE_HOME="+t.TempDir(), "DOCS="+filepath.Join(docsRoot(t), "docs"),
		"LOGNAME=sam", "TERM=dumb", "PAGER=cat", "PSQL_PAGER=cat")
	return &docsSession{dir: t.TempDir(), env: env, actuals: strings.NewReplacer()}
}

// docsPlay runs all transcripts of a page, which must have at least so many commands.
func docsPlay(t *testing.T, page string, least int) *docsSession {
	t.Helper()
	s := newDocsSession(t)
	s.play(t, page, least)
	return s
}

func (s *docsSession) play(t *testing.T, page string, least int) {
	t.Helper()
	commands, err := docsTranscript(docsPage(t, page))
	if err != nil {
		t.Fatalf("%s: %v", page, err)
	}
	if len(commands) < least {
		t.Fatalf("%s has %d commands, expected at least %d", page, len(commands), least)
	}
	for _, c := range commands {
		var err error
		if missing := docsMissing(c.text); missing != "" {
			t.Skipf("line %d needs %s, and later lines may build on it", c.line, missing)
		} else if c.text == "graven serve" || strings.HasPrefix(c.text, "graven serve --dispose-every ") || strings.HasPrefix(c.text, "graven serve --sql-listen "+docsSQLAddress) {
			err = s.serve(t, c)
		} else if strings.HasPrefix(c.text, "graven witness --dir ") {
			err = s.witness(t, c)
		} else {
			err = s.run(t.Context(), c)
		}
		if err != nil {
			t.Fatalf("%s:%d: $ %s\n%v", page, c.line, c.text, err)
		}
	}
}

// run runs one command in a new shell, and compares its exit code and output.
// "export NAME=VALUE" sets a variable for later commands; VALUE is taken literally.
func (s *docsSession) run(ctx context.Context, c docsCommand) error {
	text := s.actuals.Replace(c.text)
	if variable, ok := strings.CutPrefix(text, "export "); ok {
		s.env = append(s.env, variable)
		return nil
	}
	if s.whole {
		text = "umask 077; exec 2>&1\n" + text // with a wider umask, commands add notes about permissions
	}
	ctx, cancel := context.WithTimeout(ctx, proctest.Limit)
	defer cancel()
	var stderr strings.Builder
	cmd := exec.CommandContext(ctx, "sh", "-eu", "-c", text)
	cmd.Dir, cmd.Env, cmd.Stderr, cmd.WaitDelay = s.dir, s.env, &stderr, proctest.Limit
	output := outputOnTerminal
	if s.piped {
		output = func(cmd *exec.Cmd) (string, error) {
			out, err := cmd.Output()
			return string(out), err
		}
	}
	out, err := output(cmd)
	if code := cmd.ProcessState.ExitCode(); code != c.exits {
		return fmt.Errorf("exit code %d (%v), expected %d\n%s%s", code, err, c.exits, out, &stderr)
	}
	return s.compare(c, out)
}

// colourCode is what jq prints on any terminal.
var colourCode = regexp.MustCompile("\x1b\\[[0-9;]*m")

// outputOnTerminal is [exec.Cmd.Output] with a terminal as standard output. What the command pipes or redirects
// therefore differs from the rest, as it does for a reader of the page.
func outputOnTerminal(cmd *exec.Cmd) (string, error) {
	master, tty, err := cli.OpenPty()
	if err != nil {
		return "", err
	}
	cli.Must(master.SetDeadline(time.Now().Add(2 * proctest.Limit)))
	screen := make(chan []byte)
	go func() {
		text, _ := io.ReadAll(master) // it ends with an error when the terminal is closed
		screen <- text
	}()
	cmd.Stdout = tty
	err = errors.Join(cmd.Run(), tty.Close())
	text := strings.ReplaceAll(string(<-screen), "\r\n", "\n")
	return colourCode.ReplaceAllString(text, ""), errors.Join(err, master.Close())
}

func (s *docsSession) compare(c docsCommand, got string) error {
	shown, printed := s.actuals.Replace(c.output), got
	if s.whole {
		printed = strings.NewReplacer(s.dir, "/home/sam", "\r\n", "\n").Replace(got) // CSV has its own carriage returns
		shown, printed = docsWithoutSamples(shown), docsWithoutSamples(printed)
	}
	if !docsMatches(shown, printed) {
		return fmt.Errorf("the output is:\n%s\nbut the page shows:\n%s", got, c.output)
	}
	return nil
}

// docsSQLAddress is where a page lets the server listen for PostgreSQL clients.
const docsSQLAddress = "127.0.0.1:5432"

// serve runs "graven serve" until the test ends, as in a terminal of its own.
// The server listens on a free port. In the rest of the page, its address
// replaces the default address, and its token replaces the word TOKEN.
func (s *docsSession) serve(t *testing.T, c docsCommand) error {
	args := strings.Fields(strings.Replace(c.text, docsSQLAddress, "127.0.0.1:0", 1))[1:]
	last := map[bool]string{true: "sql", false: "web"}[strings.Contains(c.text, docsSQLAddress)] // the line after which it is ready
	cmd := exec.Command("graven", append(args, "--listen", "127.0.0.1:0")...)
	cmd.Dir, cmd.Env = s.dir, s.env
	server := proctest.Start(t, cmd)
	t.Cleanup(func() {
		if err := server.Stop(); err != nil {
			t.Errorf("graven serve: %v", err)
		}
	})
	var got strings.Builder
	values := map[string]string{}
	for values["web"] == "" || values[last] == "" {
		line := server.Line(t)
		fmt.Fprintln(&got, line)
		name, value, _ := strings.Cut(line, " ")
		values[name] = strings.TrimSpace(value)
	}
	s.actuals = strings.NewReplacer("http://127.0.0.1:7410", values["url"], "=TOKEN", "="+values["token"], " TOKEN", " "+values["token"],
		"postgres://admin@"+docsSQLAddress+"/main", values["sql"])
	return s.compare(c, got.String())
}

// witness is like serve for "graven witness". Until a server starts, its first key replaces the word WITNESS_KEY.
func (s *docsSession) witness(t *testing.T, c docsCommand) error {
	cmd := exec.Command("graven", append(strings.Fields(c.text)[1:], "--listen", "127.0.0.1:0")...)
	cmd.Dir, cmd.Env = s.dir, s.env
	witness := proctest.Start(t, cmd)
	t.Cleanup(func() {
		if err := witness.Stop(); err != nil {
			t.Errorf("graven witness: %v", err)
		}
	})
	lines := []string{witness.Line(t), witness.Line(t), witness.Line(t)}
	s.actuals = strings.NewReplacer("http://127.0.0.1:7420", strings.Fields(lines[0])[1], "WITNESS_KEY", strings.Fields(lines[1])[1])
	return s.compare(c, strings.Join(lines, "\n")+"\n")
}

// TestDocsSession shows that a wrong exit code or wrong output fails a transcript.
func TestDocsSession(t *testing.T) {
	t.Parallel()
	if _, err := exec.LookPath("sh"); err != nil {
		t.Skip("sh is not installed")
	}
	s := newDocsSession(t)
	for _, tc := range []struct {
		command docsCommand
		passes  bool
	}{
		{docsCommand{text: "export WORD=a"}, true},
		{docsCommand{text: "echo $WORD; echo note >&2", output: "a\n"}, true},
		{docsCommand{text: "echo $WORD", output: "b\n"}, false},
		{docsCommand{text: "echo $WORD"}, false},
		{docsCommand{text: "test -t 1"}, true},
		{docsCommand{text: "test -t 1 > file"}, false},
		{docsCommand{text: "exit 6", exits: 6}, true},
		{docsCommand{text: "exit 6"}, false},
		{docsCommand{text: "true", exits: 6}, false},
	} {
		if err := s.run(t.Context(), tc.command); (err == nil) != tc.passes {
			t.Errorf("%+v: %v", tc.command, err)
		}
	}
}
