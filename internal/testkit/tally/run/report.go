package main

import (
	"bufio"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"regexp"
	"slices"
	"strings"
	"time"

	"graven/internal/testkit/tally"
)

// event is one line of go test -json; see go doc cmd/test2json.
type event struct {
	Action     string
	Package    string
	Test       string
	Output     string
	Elapsed    float64 // seconds
	Key, Value string  // of an attribute
}

// testID names a test. An empty name stands for the output of the package itself.
type testID struct{ pkg, name string }

// report collects the events of one run.
type report struct {
	w              io.Writer
	output         map[testID][]string // of tests that have not ended
	passed, failed int
	skips          []string
	leftTo         map[testID]string // the command that runs a test which this run left out
	notes          []string          // for GRAVEN_TALLY
	outcomes       []string          // for GRAVEN_OUTCOMES
	slow           []event
}

// slowSeconds is how long a test must take to be listed, and slowListed how many are listed.
const slowSeconds, slowListed = 10, 10

func newReport(w io.Writer) *report {
	return &report{w: w, output: map[testID][]string{}, leftTo: map[testID]string{}}
}

// read consumes events until the stream ends. Lines that are not events are copied.
func (r *report) read(events io.Reader) error {
	for lines := bufio.NewReader(events); ; {
		line, err := lines.ReadBytes('\n')
		var e event
		if json.Unmarshal(line, &e) == nil {
			r.add(e)
		} else {
			fmt.Fprintf(r.w, "%s", line)
		}
		if errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return err
		}
	}
}

func (r *report) add(e event) {
	id := testID{e.Package, e.Test}
	switch e.Action {
	case "build-output":
		fmt.Fprint(r.w, e.Output)
	case "output":
		r.output[id] = append(r.output[id], e.Output)
	case "attr":
		r.attribute(id, e.Key, e.Value)
	case "pass", "fail", "skip":
		if e.Test == "" {
			r.endPackage(e)
		} else {
			r.endTest(e, r.output[id])
		}
		delete(r.output, id)
	}
}

func (r *report) attribute(id testID, key, value string) {
	switch key {
	case tally.NoteAttr:
		r.notes = append(r.notes, value)
	case tally.DepthAttr:
		r.leave(id, value)
	case tally.SkippedAttr:
		r.skip(testID{id.pkg, id.name + " (one check)"}, value)
	}
}

func (r *report) leave(id testID, command string) {
	r.leftTo[id] = command
	r.record("left", id, command)
}

func (r *report) skip(id testID, reason string) {
	r.skips = append(r.skips, fmt.Sprintf("%s %s: %s", id.pkg, id.name, reason))
	r.record("skipped", id, reason)
}

func (r *report) record(outcome string, id testID, detail string) {
	r.outcomes = append(r.outcomes, fmt.Sprintf("%s\t%s %s\t%s", outcome, id.pkg, id.name, detail))
}

func (r *report) endTest(e event, output []string) {
	id := testID{e.Package, e.Test}
	switch e.Action {
	case "pass":
		r.passed++
		r.record("passed", id, "")
	case "fail":
		r.failed++
		r.record("failed", id, "")
		fmt.Fprint(r.w, strings.Join(output, ""))
	case "skip":
		if r.leftTo[id] == "" {
			r.skip(id, skipReason(output))
		}
	}
	if e.Elapsed >= slowSeconds && !strings.Contains(e.Test, "/") {
		r.slow = append(r.slow, e)
	}
}

func (r *report) endPackage(e event) {
	output := r.output[testID{pkg: e.Package}]
	own, cpu := cutTimes(output)
	wasTimed := len(own) < len(output)
	if last := len(own) - 1; last >= 0 && wasTimed {
		own[last] = fmt.Sprintf("%s\t%.1fs CPU\n", strings.TrimSuffix(own[last], "\n"), cpu.Seconds())
	}
	switch {
	case e.Action == "pass" && len(own) > 0:
		fmt.Fprint(r.w, own[len(own)-1]) // "ok", the package and its time
	case e.Action == "fail":
		// After a panic or a timeout some tests never end, and their output says why.
		for _, id := range slices.SortedFunc(maps.Keys(r.output), func(a, b testID) int { return cmp.Compare(a.name, b.name) }) {
			if id.pkg == e.Package && id.name != "" {
				r.failed++
				fmt.Fprint(r.w, strings.Join(r.output[id], ""))
				delete(r.output, id)
			}
		}
		fmt.Fprint(r.w, strings.Join(own, ""))
	}
}

// cutTimes removes the lines of the shell's times, such as "0m1.50s 0m0.25s", and returns their sum.
func cutTimes(output []string) (rest []string, sum time.Duration) {
	for _, line := range output {
		// The user and the system time parse as one duration. The locale may have a decimal comma.
		if d, err := time.ParseDuration(strings.NewReplacer(" ", "", ",", ".", "\n", "").Replace(line)); err == nil && strings.Contains(line, "s ") {
			sum += d
		} else {
			rest = append(rest, line)
		}
	}
	return rest, sum
}

// logLine matches what a test logs, and captures the text after the file and line.
var logLine = regexp.MustCompile(`^\s+\S+\.go:\d+: (\S.*)`)

// skipReason finds the message of t.Skip, which is the last thing that the test logged.
func skipReason(output []string) string {
	for _, line := range slices.Backward(output) {
		if m := logLine.FindStringSubmatch(line); m != nil {
			return m[1]
		}
	}
	return "no reason given"
}

// finish prints the summary, and returns an error if the run was not a success.
func (r *report) finish(total time.Duration) error {
	fmt.Fprintf(r.w, "CPU: %.0f s with compiling and linking\n", total.Seconds())
	slices.SortFunc(r.slow, func(a, b event) int { return cmp.Compare(b.Elapsed, a.Elapsed) })
	for _, e := range r.slow[:min(slowListed, len(r.slow))] {
		fmt.Fprintf(r.w, "slow: %s %s: %.0f s\n", e.Package, e.Test, e.Elapsed)
	}
	slices.Sort(r.skips)
	for _, s := range r.skips {
		fmt.Fprintf(r.w, "skipped: %s\n", s)
	}
	fmt.Fprintf(r.w, "%d passed, %d failed, %d skipped", r.passed, r.failed, len(r.skips))
	left := map[string]int{}
	for _, command := range r.leftTo {
		left[command]++
	}
	for _, command := range slices.Sorted(maps.Keys(left)) {
		fmt.Fprintf(r.w, ", %d left to %s", left[command], command)
	}
	fmt.Fprintln(r.w)
	switch {
	case r.failed > 0:
		return fmt.Errorf("%d failed", r.failed)
	case r.passed+len(r.skips) == 0:
		return errors.New("no test ran")
	}
	return nil
}
