package main

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"
)

const (
	commandRuns = 7 // of each command in each store

	// commandTime ends the repetitions of a command early, once they have used so much CPU time.
	commandTime = 15 * time.Second
)

// typedEntry is entry n with a key that can be an argument: 32 random hexadecimal digits.
func typedEntry(n uint64) Entry {
	key := hex.AppendEncode(nil, keyOf(loadedKeys, n)[:keySize/2])
	return Entry{Key: key, Value: valueOf(key)}
}

// loadTyped loads the store that the commands run in.
func loadTyped(ctx context.Context, t task) ([]metric, error) {
	return withPeer(ctx, t, func(p Store) ([]metric, error) {
		return nil, eachPiece(loaders, t.N, batchSize, func(from, to uint64) error {
			var entries []Entry
			for n := from; n < to; n++ {
				entries = append(entries, typedEntry(n))
			}
			return p.Commit(ctx, entries)
		})
	})
}

// invocation is one run of the graven command.
type invocation struct {
	name  string // of its figures
	store string
	args  []string
	input string
	want  string // must be in its output
}

// cost is what one invocation used.
type cost struct {
	wall   time.Duration
	cpu    time.Duration
	peakMB float64
}

// shell runs the graven command.
type shell struct{ dir, graven, gnuTime string }

// newShell returns a shell that works in dir. The caller sets its graven.
func newShell(dir string) (s shell, err error) {
	if s.gnuTime, err = exec.LookPath("time"); err != nil {
		return s, fmt.Errorf("install GNU time, which measures the memory of a command: %w", err)
	}
	s.dir, err = filepath.Abs(dir)
	return s, err
}

// run runs an invocation and returns its output.
func (s shell) run(ctx context.Context, in invocation) (string, cost, error) {
	out, used, err := s.measure(ctx, s.graven, append([]string{"--store", in.store}, in.args...), in.input)
	if err == nil && !strings.Contains(out, in.want) {
		err = fmt.Errorf("graven %s: the output is %.200q, expected %.200q in it", strings.Join(in.args, " "), out, in.want)
	}
	return out, used, err
}

// measure runs a program and returns its output. GNU time reports the peak memory, because the
// ru_maxrss of a direct child of a Go program is never below that of the program itself.
func (s shell) measure(ctx context.Context, program string, args []string, input string) (string, cost, error) {
	path, err := exec.LookPath(program) // the command gets no PATH
	if err != nil {
		return "", cost{}, err
	}
	peakFile := filepath.Join(s.dir, "peak")
	cmd := exec.CommandContext(ctx, s.gnuTime, append([]string{"-f", "%M", "-o", peakFile, path}, args...)...)
	cmd.Dir = s.dir
	cmd.Env = []string{"HOME=" + s.dir} // the caller's GRAVEN_ variables could name another store or a server
	cmd.Stdin = strings.NewReader(input)
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) } // time and its child
	var complaint bytes.Buffer
	cmd.Stderr = &complaint
	start := time.Now()
	out, err := cmd.Output()
	wall := time.Since(start)
	if err != nil {
		return "", cost{}, errors.Join(fmt.Errorf("%s %s: %w", filepath.Base(program), strings.Join(args, " "), err), lastLines(complaint.String()))
	}
	text, err := os.ReadFile(peakFile)
	if err != nil {
		return "", cost{}, err
	}
	kib, err := strconv.ParseFloat(strings.TrimSpace(string(text)), 64)
	return string(out), cost{wall, cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime(), kib * 1024 / 1e6}, err
}

// records returns the size of a store's log.
func (s shell) records(ctx context.Context, store string) (uint64, error) {
	out, _, err := s.run(ctx, invocation{store: store, args: []string{"checkpoint"}})
	if err != nil {
		return 0, err
	}
	var origin string
	var size uint64
	if _, err := fmt.Sscan(out, &origin, &size); err != nil {
		return 0, fmt.Errorf("checkpoint %q: %w", out, err)
	}
	return size, nil
}

// commandStore is a loaded store with a backup and a restored copy, and what commands cost there.
type commandStore struct {
	name  string
	keys  uint64
	costs map[string][]cost // by the name of the invocation
}

// prepare loads the store, backs it up and restores the backup.
func (c *commandStore) prepare(ctx context.Context, d *driver, s shell) error {
	fmt.Fprintf(d.run.progress, "%9sloading, backing up and restoring %d keys\n", "", c.keys)
	if _, err := runChild(ctx, d.task(0, c.name, c.keys)); err != nil {
		return err
	}
	if _, _, err := s.run(ctx, invocation{store: c.name, args: []string{"backup", "--ledger-only", c.name + "-backup"}}); err != nil {
		return err
	}
	_, _, err := s.run(ctx, invocation{store: c.name + "-restored", args: []string{"restore", "--ledger-only", c.name + "-backup"}})
	return err
}

// invocations returns the commands of one turn, for a log that has so many records before it.
// Reads ask for an old entry, and for another one in each turn.
func (c *commandStore) invocations(turn int, records uint64) []invocation {
	e := typedEntry(c.keys / 4 * uint64(turn+1) / commandRuns)
	key, id := string(e.Key), fmt.Sprintf("sha256:%x", sha256.Sum256(e.Value))
	added, beforePut := fmt.Sprint("added/", turn), fmt.Sprint(records-1)
	in := func(name, want string, args ...string) invocation {
		return invocation{name: name, store: c.name, args: args, want: want}
	}
	put, restored := in("put", "seq=", "put", added), in("get after restore", string(e.Value), "get", key)
	put.input, restored.store = added, c.name+"-restored"
	if turn == 0 {
		restored.name = "first get after restore" // a median would hide work that is done only once
	}
	return []invocation{
		in("get", string(e.Value), "get", key),
		put,
		in("find", key, "find", id),
		in("diff", added, "diff", "--from", beforePut),
		in("history", id[:15], "history", key),
		in("prove --at, recent", key, "prove", key, "--at", beforePut),
		in("prove --at, halfway", key, "prove", key, "--at", fmt.Sprint(records/2)),
		in("incremental backup", "", "backup", "--ledger-only", c.name+"-backup"),
		restored,
	}
}

// medians returns the median CPU time in ms, and the median peak memory in MB, of an invocation.
func (c *commandStore) medians(name string) (cpu, peak float64) {
	var cpus, peaks []float64
	for _, used := range c.costs[name] {
		cpus, peaks = append(cpus, milliseconds(used.cpu)), append(peaks, used.peakMB)
	}
	return median(cpus), median(peaks)
}

// measureCommands compares the cost of everyday commands in stores of a tenth and all of the entries.
func measureCommands(ctx context.Context, d *driver) error {
	s, err := newShell(d.dir)
	if err != nil {
		return err
	}
	if s.graven, err = buildGraven(ctx, s.dir); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, d.run.Limit) // the build is not counted
	defer cancel()
	small := &commandStore{"small", d.run.Entries / 10, map[string][]cost{}}
	large := &commandStore{"large", d.run.Entries, map[string][]cost{}}
	for _, c := range []*commandStore{small, large} {
		if err := c.prepare(ctx, d, s); err != nil {
			return err
		}
	}
	names, err := runInTurns(ctx, s, small, large)
	if err != nil {
		return err
	}
	for _, name := range names {
		smallCPU, smallPeak := small.medians(name)
		largeCPU, largePeak := large.medians(name)
		d.add(
			less(fmt.Sprintf("%s, CPU, %d keys", name, small.keys), "ms", smallCPU),
			less(fmt.Sprintf("%s, CPU, %d keys", name, large.keys), "ms", largeCPU),
			less(name+", CPU, large / small", "", largeCPU/smallCPU),
			less(fmt.Sprintf("%s, memory, %d keys", name, small.keys), "MB", smallPeak),
			less(fmt.Sprintf("%s, memory, %d keys", name, large.keys), "MB", largePeak),
			less(name+", memory, large / small", "", largePeak/smallPeak))
	}
	return nil
}

// runInTurns runs each command in one store after the other, several times, so that a disturbance
// affects all stores alike. It returns the names of the invocations in their order.
func runInTurns(ctx context.Context, s shell, stores ...*commandStore) (names []string, err error) {
	spent := map[string]time.Duration{}
	for turn := range commandRuns {
		var lists [][]invocation // for each store
		for _, c := range stores {
			records, err := s.records(ctx, c.name)
			if err != nil {
				return nil, err
			}
			lists = append(lists, c.invocations(turn, records))
		}
		for i, in := range lists[0] {
			before, seen := spent[in.name]
			if !seen {
				names = append(names, in.name)
			}
			if before > commandTime && in.input == "" { // the commands after a put depend on it
				continue
			}
			for j, c := range stores {
				_, used, err := s.run(ctx, lists[j][i])
				if err != nil {
					return nil, fmt.Errorf("%d keys: %w", c.keys, err)
				}
				c.costs[in.name] = append(c.costs[in.name], used)
				spent[in.name] += used.cpu
			}
		}
	}
	return names, nil
}
