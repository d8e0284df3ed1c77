package demo

// This file runs the steps of the tour, and fits their output on one screen.

import (
	"fmt"
	"io"
	"strings"

	"graven/cmd/graven/internal/cli"
)

// screenColumns is the width at which lines are cut.
const screenColumns = 100

// A step is one command line of this program.
type step struct {
	argv  []string
	input string // one line for standard input, without its newline
	exits int    // the expected exit code
	piped bool   // its output is that for a script, not for a terminal
}

// String returns the step as one would type it.
func (s step) String() string {
	words := []string{"graven"}
	if s.input != "" {
		words = []string{"echo", cli.Quote(s.input), "|", "graven"}
	}
	for _, arg := range s.argv {
		words = append(words, cli.Quote(arg))
	}
	return strings.Join(words, " ")
}

// exec runs a step unseen, and returns its standard output.
func (d *demo) exec(s step) string {
	if d.err != nil {
		return ""
	}
	var output, notes strings.Builder
	var out io.Writer = cli.Screen{Writer: &output}
	if s.piped {
		out = &output
	}
	if code := d.graven(d.ctx, s.argv, strings.NewReader(s.input+"\n"), out, &notes); code != s.exits {
		d.err = fmt.Errorf("%v: exit code %d, expected %d: %s", s, code, s.exits, strings.TrimSpace(notes.String()))
	}
	return output.String()
}

// show prints a step, runs it, and prints at most so many lines of its output.
func (d *demo) show(most int, s step) {
	d.shell(s.String())
	lines := strings.Split(strings.TrimSuffix(d.exec(s), "\n"), "\n")
	if len(lines) > most && most > 0 {
		lines[most-1] = "…"
	}
	for _, line := range lines[:min(len(lines), most)] {
		d.print(cli.Clip(line, screenColumns))
	}
	if s.exits != cli.ExitOK {
		d.print(fmt.Sprintf("(exit code %d)", s.exits))
	}
}

func (d *demo) print(line string) {
	if d.err == nil {
		_, d.err = fmt.Fprintln(d.a.Out, line)
	}
}

func (d *demo) say(format string, args ...any) {
	d.print(d.a.Bold(cli.Clip("# "+fmt.Sprintf(format, args...), screenColumns)))
}

// shell prints a command.
func (d *demo) shell(command string) { d.print(cli.Clip("$ "+command, screenColumns)) }
