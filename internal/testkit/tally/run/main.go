// Command run runs go test and reports what a plain run hides: every skipped
// test with its reason, the tests that are left to a deeper run, and the slowest tests.
//
//	go run ./internal/testkit/tally/run [OPTION VALUE]... [flags of go test] [./PACKAGE...]
//
// The options come first:
//
//	-C DIR              run in this folder
//	-select shallow     compile no package whose tests all begin with tally.FromCI or tally.FromRelease
//	-select sweeps      only the tests that count faults, or do more without -short
//	-select deeper      the sweeps, and the tests that make test leaves to a deeper run
//	-select concurrent  only the tests that start goroutines in a loop
//	-select all         all tests
//	-part I/N           of the selected tests, every Nth, starting with the Ith
//	-without ./PACKAGE  leave a package out of the selection
//	-plan FILE          run nothing, but append the names of the selected tests to a file
//	-check-plan FILE    run nothing, but fail if such a file lacks a test of the source tree
//
// It prints a line for each package, the output of each test that failed, and a last line with the numbers of tests
// and subtests by outcome. It fails if go test fails, or if there was no test. It appends the tests' counts of faults
// to the file that GRAVEN_TALLY names, and their outcomes to GRAVEN_OUTCOMES, which .ci/steps.sh reads.
//
// The tests get the umask 022 and the locale C.UTF-8, because they act as other users and compare what other programs print.
//
// Only "-select shallow" can use Go's test cache. All other runs start each test binary through a shell, which gives
// it its own selection and reports its CPU time. GRAVEN_EMULATOR names a program that runs the binary.
package main

import (
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"slices"
	"strings"

	"graven/internal/util/platform"
)

func main() {
	platform.Umask(0o022)
	r := newReport(os.Stdout)
	err := run(r, os.Args[1:])
	err = errors.Join(err, appendTo(os.Getenv("GRAVEN_TALLY"), r.notes), appendTo(os.Getenv("GRAVEN_OUTCOMES"), r.outcomes))
	if err != nil {
		fmt.Fprintln(os.Stderr, "tests:", err)
		os.Exit(1)
	}
}

// options is the command line.
type options struct {
	dir, selection, part, without string
	plan, checkPlan               string
	rest                          []string // for go test
}

func parse(args []string) options {
	o := options{dir: ".", part: "1/1"}
	values := map[string]*string{
		"-C": &o.dir, "-select": &o.selection, "-part": &o.part, "-without": &o.without,
		"-plan": &o.plan, "-check-plan": &o.checkPlan,
	}
	for len(args) > 1 && values[args[0]] != nil {
		*values[args[0]], args = args[1], args[2:]
	}
	o.rest = args
	return o
}

// split returns the flags of go test, and the packages after them.
func (o options) split() (flags, patterns []string, err error) {
	first := slices.IndexFunc(o.rest, func(arg string) bool { return strings.HasPrefix(arg, ".") })
	if first < 0 {
		return nil, nil, errors.New("-select and -plan require packages, such as ./..., as the last arguments")
	}
	return o.rest[:first], o.rest[first:], nil
}

// flagValue returns the last value of a flag of go test, or "".
func flagValue(args []string, name string) (value string) {
	for i, arg := range args {
		if text, found := strings.CutPrefix(arg, name+"="); found {
			value = text
		} else if arg == name && i+1 < len(args) {
			value = args[i+1]
		}
	}
	return value
}

// timed returns the flag that runs each test binary with more arguments, and then prints the CPU time that it and
// its children used.
func timed(arguments string) string {
	return `-exec=sh -c '$GRAVEN_EMULATOR "$@" ` + arguments + `; code=$?; times; exit $code' sh`
}

// run runs go test, and reports to r.
func run(r *report, args []string) error {
	o := parse(args)
	switch {
	case o.checkPlan != "":
		return checkPlan(r.w, o.dir, o.checkPlan)
	case o.plan != "":
		lines, err := plan(o)
		return errors.Join(err, appendTo(o.plan, lines))
	case o.selection == "":
		return goTest(r, o.dir, nil, append([]string{timed("")}, o.rest...))
	}
	flags, names, err := o.split()
	if err != nil {
		return err
	}
	packages, err := list(o, names)
	if err != nil {
		return err
	}
	if o.selection == "shallow" {
		return goTest(r, o.dir, nil, slices.Concat(flags, shallow(r, packages)))
	}
	if packages, err = choose(o, packages); err != nil {
		return err
	}
	patterns, err := os.MkdirTemp("", "graven-tests")
	if err != nil {
		return err
	}
	defer os.RemoveAll(patterns)
	selected, err := writePatterns(patterns, packages)
	if err != nil {
		return err
	}
	ownPattern := timed(`"-test.run=$(cat "$GRAVEN_PATTERNS$PWD/` + patternFile + `")"`)
	return goTest(r, o.dir, []string{"GRAVEN_PATTERNS=" + patterns}, slices.Concat([]string{ownPattern}, flags, selected))
}

func goTest(r *report, dir string, env, args []string) error {
	cmd := exec.Command("go", append([]string{"test", "-json"}, args...)...)
	cmd.Dir, cmd.Stderr = dir, os.Stderr
	isLocale := func(v string) bool { return strings.HasPrefix(v, "LC_") || strings.HasPrefix(v, "LANGUAGE=") }
	cmd.Env = slices.Concat(slices.DeleteFunc(cmd.Environ(), isLocale), []string{"LANG=C.UTF-8"}, env)
	events, err := cmd.StdoutPipe()
	if err != nil {
		return err
	}
	if err := cmd.Start(); err != nil {
		return err
	}
	err = errors.Join(r.read(events), cmd.Wait())
	return errors.Join(err, r.finish(cmd.ProcessState.UserTime()+cmd.ProcessState.SystemTime()))
}

// appendTo appends lines to a file, unless its name is empty.
func appendTo(name string, lines []string) error {
	if name == "" || len(lines) == 0 {
		return nil
	}
	f, err := os.OpenFile(name, os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o600)
	if err != nil {
		return err
	}
	_, err = io.WriteString(f, strings.Join(lines, "\n")+"\n")
	return errors.Join(err, f.Close())
}
