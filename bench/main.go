package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"
)

func main() {
	childIfAsked()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := bench(ctx, os.Args[1:], os.Stdout, os.Stderr)
	stop()
	if errors.Is(err, flag.ErrHelp) {
		return
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "bench:", err)
		os.Exit(1)
	}
}

// settings are what the flags say.
type settings struct {
	Entries uint64        `json:"entries"` // in the loaded store
	Rounds  int           `json:"rounds"`
	Phase   time.Duration `json:"phase_ns"` // of each timed phase
	Limit   time.Duration `json:"limit_ns"` // of each child process; 0: see parse
	Peers   []string      `json:"peers"`
	Only    []string      `json:"workloads"`

	Memory uint64 `json:"memory_mb,omitempty"` // the budget of an embedded Graven store

	Budget   time.Duration `json:"budget_ns,omitempty"`    // after which the size workload stops loading; 0: none
	KeepFree uint64        `json:"keep_free_mb,omitempty"` // disk space that the size and events workloads leave free

	dir   string // where the stores are made, in a directory of their own
	json  string // file for all figures; empty: none
	plots string // directory for the plots; empty: none
	from  string // file with the figures of an earlier run, to be shown instead of a new one

	profiles string // directory for the profiles of the child processes; empty: none

	strict bool // a run fails if it leaves out anything that was asked for
}

// shortForm takes less than five minutes on two cores.
func shortForm() settings {
	return settings{
		Entries: 100_000, Rounds: 3, Phase: 700 * time.Millisecond,
		Peers: []string{"graven", "immudb", "tessera", "raw"},
		Only: slices.DeleteFunc(allWork(), func(name string) bool {
			return slices.Contains([]string{
				growthWork, commandsWork, sizeWork, bindingsWork, disposeWork, archiveWork, reportsWork, budgetWork, eventsWork, searchesWork,
				checkWork, handoverWork, nothingDueWork, proofsWork, subjectsWork, killsWork,
			}, name)
		}),
	}
}

// fullForm takes hours.
func fullForm() settings {
	return settings{
		Entries: 1_000_000, Rounds: 5, Phase: 5 * time.Second,
		Peers: allPeers(), Only: allWork(),
	}
}

// parse reads the flags. Those that are given win over the form.
func parse(args []string, complaints io.Writer) (settings, error) {
	form := shortForm()
	if slices.Contains(args, "-full") || slices.Contains(args, "--full") {
		form = fullForm()
	}
	s := form
	flags := flag.NewFlagSet("bench", flag.ContinueOnError)
	flags.SetOutput(complaints)
	flags.Bool("full", false, "the long form: all peers and workloads, 1,000,000 entries, 5 rounds, phases of 5s")
	flags.Uint64Var(&s.Entries, "n", form.Entries, "entries of the loaded store")
	flags.IntVar(&s.Rounds, "rounds", form.Rounds, "rounds; the table shows medians over them")
	flags.DurationVar(&s.Phase, "phase", form.Phase, "length of each timed phase")
	flags.DurationVar(&s.Limit, "limit", form.Limit, "most time for each process of a peer (default 2m, and 1ms for each entry)")
	flags.DurationVar(&s.Budget, "budget", 0, "time after which the workload size stops loading and measures what it has (default no limit)")
	flags.Uint64Var(&s.Memory, "memory", 1500, "memory budget of an embedded Graven store, in MB; 0: none")
	flags.Uint64Var(&s.KeepFree, "keep-free", 2000, "MB of disk space that the workloads size and events leave free")
	peers := flags.String("peers", strings.Join(form.Peers, ","), "peers, of "+strings.Join(allPeers(), ", ")+"; the first one is compared with the others")
	only := flags.String("only", strings.Join(form.Only, ","), "workloads, of "+strings.Join(allWork(), ", ")+"; some do the load first")
	flags.StringVar(&s.dir, "dir", os.TempDir(), "directory for the stores, on the disk that is to be measured")
	flags.StringVar(&s.json, "json", "", "file for all figures of all rounds")
	flags.StringVar(&s.plots, "plots", "", "directory for plots, as SVG files")
	flags.StringVar(&s.profiles, "profiles", "", "directory for a CPU and an allocation profile of each part, for go tool pprof")
	flags.StringVar(&s.from, "from", "", "show the figures in this file of an earlier -json, and measure nothing")
	flags.BoolVar(&s.strict, "strict", false, "fail if a peer has no workload, a workload has no peer, or a workload stops early")
	if err := flags.Parse(args); err != nil {
		return s, err
	}
	if flags.NArg() > 0 {
		return s, fmt.Errorf("unknown argument %q", flags.Arg(0))
	}
	err := os.Setenv(budgetVariable, fmt.Sprint(s.Memory))
	if err != nil {
		return s, err
	}
	if s.from != "" {
		flags.Visit(func(f *flag.Flag) {
			if f.Name != "from" && f.Name != "plots" {
				err = fmt.Errorf("-%s: -from shows all of an earlier run, as it was; only -plots goes with it", f.Name)
			}
		})
		return s, err
	}
	if s.Peers, err = choose("peer", *peers, allPeers()); err != nil {
		return s, err
	}
	if s.Only, err = choose("workload", *only, allWork()); err != nil {
		return s, err
	}
	if s.Entries < 10 || s.Rounds < 1 || s.Phase <= 0 || s.Limit < 0 {
		return s, errors.New("wanted: -n of 10 or more, -rounds of 1 or more, -phase and -limit above 0")
	}
	if s.Budget < 0 {
		return s, fmt.Errorf("-budget is %s, expected 0 or more", s.Budget)
	}
	if s.Limit == 0 {
		s.Limit = 2*time.Minute + time.Duration(s.Entries)*time.Millisecond
	}
	if !slices.ContainsFunc(workloads(), func(w workload) bool {
		return slices.ContainsFunc(s.Peers, func(peer string) bool { return s.wants(w, peer) })
	}) {
		return s, fmt.Errorf("none of the peers %s can do any of the workloads %s", *peers, *only)
	}
	if s.strict {
		return s, s.checkAllUsed()
	}
	return s, nil
}

// choose splits a list of names, each of which must be known.
func choose(what, list string, known []string) ([]string, error) {
	names := strings.Split(list, ",")
	for _, name := range names {
		if !slices.Contains(known, name) {
			return nil, fmt.Errorf("no %s %q: there are %s", what, name, strings.Join(known, ", "))
		}
	}
	return names, nil
}

// bench does a whole run, or reads one, and writes the table to out, what is going on
// to progress.
func bench(ctx context.Context, args []string, out, progress io.Writer) error {
	s, err := parse(args, progress)
	if err != nil {
		return err
	}
	var r *report
	if s.from != "" {
		r, err = readReport(s.from)
	} else if err = s.makeRoom(); err == nil {
		r, err = measure(ctx, s, progress)
	}
	if err != nil {
		return err
	}
	if err := r.writeTable(out); err != nil {
		return err
	}
	if s.json != "" {
		if err := r.writeJSON(s.json); err != nil {
			return err
		}
	}
	if s.plots != "" {
		n, err := r.writePlots(s.plots)
		if err != nil {
			return err
		}
		fmt.Fprintf(progress, "%s in %s\n", counted(n, "plot"), s.plots)
	}
	if n := len(r.Failures); n > 0 {
		return fmt.Errorf("%d parts failed: see below the table", n)
	}
	return ctx.Err()
}

// makeRoom finds out before hours of measuring whether the figures can be written.
func (s settings) makeRoom() error {
	for _, dir := range []string{s.plots, s.profiles} {
		if dir == "" {
			continue
		}
		if err := os.MkdirAll(dir, 0o755); err != nil {
			return err
		}
	}
	if s.json == "" {
		return nil
	}
	f, err := os.OpenFile(s.json, os.O_WRONLY|os.O_CREATE, 0o644) // an older one stays until there is a new one
	if err != nil {
		return err
	}
	return f.Close()
}

// measure does all rounds, in a directory that is gone afterwards.
func measure(ctx context.Context, s settings, progress io.Writer) (_ *report, err error) {
	parent, err := filepath.Abs(s.dir) // some programs run in another folder
	if err != nil {
		return nil, err
	}
	dir, err := os.MkdirTemp(parent, "graven-bench-")
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	r := newRun(s, dir, progress)
	r.report.Machine = describeMachine(dir, s.Peers)
	r.rounds(ctx)
	if ctx.Err() == nil && len(r.report.Failures) == 0 {
		r.report.checkComplete()
	}
	return r.report, nil
}
