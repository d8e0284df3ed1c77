// Command growth checks that the cost of a job follows what it touches, and not the age of the store.
//
// It ages two stores on a simulated clock, runs the jobs of one table in both, and compares the CPU time and the bytes read.
// It fails if a job costs more than twice as much in the larger store, unless the table says why it must. With -years, it
// compares a long life with its first half year instead, and then restores and verifies it. ../README.md has the commands.
//
// It needs Linux, and uses only loopback.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"log"
	"os"
	"os/signal"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"time"

	"graven/internal/testkit/proctest"
)

type settings struct {
	dir             string
	records, steps  int
	factor, sizes   int
	years           float64
	dimensions      string
	only            *regexp.Regexp
	program, agedBy string
	runs            int
	minute, limit   time.Duration
	noise           cost
	judge           bool
}

func main() {
	log.SetFlags(log.Ltime)
	s, err := parseFlags(os.Args[1:])
	if errors.Is(err, flag.ErrHelp) {
		return
	} else if err != nil {
		log.Fatal(err)
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err = run(ctx, s, &report{out: os.Stdout, noise: s.noise, judge: s.judge})
	stop()
	if err != nil {
		log.Fatal(err)
	}
}

func parseFlags(args []string) (*settings, error) {
	s, f := &settings{}, flag.NewFlagSet("growth", flag.ContinueOnError)
	f.StringVar(&s.dir, "dir", "", "folder in which the aged stores are kept for later runs (default: a temporary one)")
	f.IntVar(&s.records, "records", 30_000, "records of the smaller store")
	f.IntVar(&s.steps, "steps", 30, "holds, streams or tables of the smaller store in those dimensions; it has 20 times as many subjects")
	f.IntVar(&s.factor, "factor", 10, "how many times as much the larger store has")
	f.StringVar(&s.dimensions, "dimensions", strings.Join(dimensions, ","), "what grows")
	f.Float64Var(&s.years, "years", 0, "instead, simulate so many years of a quiet vault, and compare them with its first half year")
	f.IntVar(&s.sizes, "sizes", 0, "instead, let the jobs themselves grow, from so many percent of their usual size")
	only := f.String("only", "", "regular expression that selects jobs by way and name, such as '^local get'")
	f.StringVar(&s.program, "program", "", "run the jobs with this file, or with a release such as 0.4.0 (default: built from this tree)")
	f.StringVar(&s.agedBy, "aged-by", "", "age the stores with the code of this release, such as 0.4.0 (default: this tree)")
	f.IntVar(&s.runs, "runs", 3, "runs of a job that takes less than a CPU second; the least CPU time counts, and the bytes of the first")
	f.DurationVar(&s.minute, "minute", time.Minute, "length of the idle minute")
	f.DurationVar(&s.limit, "limit", time.Hour, "longest time for one job")
	f.DurationVar(&s.noise.cpu, "noise-cpu", 5*time.Millisecond, "a smaller increase of the CPU time is no growth")
	f.Int64Var(&s.noise.read, "noise-read", 256<<10, "a smaller increase of the bytes read is no growth")
	f.BoolVar(&s.judge, "judge", true, "fail if a job grows; with false, only if a job does not work")
	if err := f.Parse(args); err != nil {
		return nil, err
	}
	if f.NArg() > 0 || s.runs < 1 || s.factor < 2 || s.steps < 1 || s.years < 0 || s.sizes < 0 {
		return nil, errors.New("expected only flags, with -runs and -steps above 0, -factor above 1, and no negative -years or -sizes")
	}
	var err error
	s.only, err = regexp.Compile(*only)
	return s, err
}

func run(ctx context.Context, s *settings, r *report) (err error) {
	if s.dir != "" {
		if s.dir, err = filepath.Abs(s.dir); err != nil {
			return err
		}
		if err := os.MkdirAll(s.dir, 0o700); err != nil {
			return err
		}
	}
	work, err := os.MkdirTemp(s.dir, "growth")
	if err != nil {
		return err
	}
	defer os.RemoveAll(work)
	b := &bench{settings: s, report: r, work: work}
	if b.graven, err = findProgram(work, s.program); err != nil {
		return err
	}
	switch {
	case s.years > 0:
		err = b.compareYears(ctx)
	case s.sizes > 0:
		err = b.compareSizes(ctx)
	default:
		err = b.compareDimensions(ctx)
	}
	return errors.Join(err, r.conclude())
}

var releaseName = regexp.MustCompile(`^\d+\.\d+\.\d+$`)

func findProgram(work, name string) (string, error) {
	switch {
	case name == "":
		return proctest.Build(work)
	case releaseName.MatchString(name):
		return proctest.BuildRelease(work, name)
	}
	if _, err := os.Stat(name); err != nil {
		return "", fmt.Errorf("-program: %w", err)
	}
	return filepath.Abs(name)
}
