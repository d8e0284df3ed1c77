// Command run runs go test and reports what a plain run hides: every skipped
// test with its reason, and the slowest tests.
//
//	go run ./internal/testkit/tally/run [-C DIR] [flags and packages of go test]
//
// It prints a line for each package with its CPU time, the output of each test that
// failed, and a last line with the numbers of tests and subtests that passed, failed
// and were skipped. It fails if go test fails, or if no test ran or was skipped.
package main

import (
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
)

func main() {
	if err := run(os.Stdout, os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "tests:", err)
		os.Exit(1)
	}
}

// timed runs a test binary, and then prints the CPU time that it and its children used.
const timed = `sh -c '"$@"; code=$?; times; exit $code' sh`

// run runs go test with args and writes the report to w.
func run(w io.Writer, args []string) error {
	dir := ""
	if len(args) > 1 && args[0] == "-C" {
		dir, args = args[1], args[2:]
	}
	cmd := exec.Command("go", append([]string{"test", "-json", "-exec", timed}, args...)...)
	cmd.Dir, cmd.Stderr = dir, os.Stderr
	events, err := cmd.StdoutPipe()
	if err != nil {
		return err
	}
	if err := cmd.Start(); err != nil {
		return err
	}
	r := newReport(w)
	err = errors.Join(r.read(events), cmd.Wait())
	return errors.Join(err, r.finish(cmd.ProcessState.UserTime()+cmd.ProcessState.SystemTime()))
}
