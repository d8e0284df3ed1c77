// Package lifetest takes a vault through a seeded life, and compares it with package model after each step.
//
// It acts as users do: by commands, HTTP, SQL and S3. A life has rounds of writes, protection, destruction and an incident,
// and ends with the vault's removal. After each step (verify.go):
//
//   - every version is where the model has it, with its companions;
//   - check and the drill pass exactly when nothing is missing;
//   - a new audit package verifies.
//
// Each destroying command runs after its dry run, and both must report what then went (destroy.go).
package lifetest

import (
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"graven/internal/storage/fsx/machine"
	"graven/internal/testkit/lifetest/model"
	"graven/internal/testkit/retentiontest"
)

// Options describe one life.
type Options struct {
	Seed    uint64
	TempDir string // empty for the system's
	// Command runs a command line in this process, and returns its exit code.
	Command func(ctx context.Context, args []string, out, errOut io.Writer) int
	// Serve starts a deployment for a store. The life then runs on the real clock. If it is nil, commands open the store.
	Serve func(store string) *Server
	// Observe, if it is not nil, gets the live vault after each step that leaves it intact. It needs a nil Serve.
	Observe func(State)
}

// Counts says how often each step and each outcome happened.
type Counts map[string]int

const day = 24 * time.Hour

type life struct {
	newOrigin bool // some site has taken one

	Options
	t      *testing.T
	ctx    context.Context
	dir    string
	random *rand.Rand
	names  int // how many were made up

	clock       *retentiontest.Clock // nil for the real one
	clockWrong  bool
	short, long time.Duration // the periods

	live   *site
	backup *backup // an earlier one of the live site

	steps  []string
	counts Counts
}

type step struct {
	name string
	do   func(*life)
}

// incidents are in the order in which the first seeds have them, two each. Planted bugs get only the first two seeds.
var incidents = []step{
	{"practice restore", (*life).practise},
	{"closed class", (*life).closeBooks},
	{"foreign keyring", (*life).takeForeignKeyring},
	{"equal bytes", (*life).pruneEqualBytes},
	{"lost data key", (*life).loseDataKey},
	{"power cut", (*life).cutPower},
	{"clock ahead", (*life).jumpAhead},
	{"old server", (*life).replaceServer},
	{"lost block", (*life).loseBlock},
	{"clock behind", (*life).jumpBack},
	{"lifecycle rule", (*life).expireObjects},
	{"mirror", (*life).syncMirror},
	{"single destructions", (*life).destroyVersions},
	{"reopened account", (*life).reopenAccount},
	{"migration", (*life).migrate},
	{"second vault", (*life).openBranch},
}

// SeedsForAll is how many seeds, from 0, have every incident.
const SeedsForAll = 8

// Run lives one life. If it fails, it logs the steps.
func Run(t *testing.T, o Options) Counts {
	l := newLife(t, o)
	l.found()
	for _, s := range l.script() {
		l.step(s)
	}
	l.step(step{"last disposal", (*life).expireAll})
	l.remove()
	return l.counts
}

func newLife(t *testing.T, o Options) *life {
	l := &life{Options: o, t: t, ctx: t.Context(), dir: tempDir(t, o.TempDir), random: rand.New(rand.NewPCG(o.Seed, 0)), counts: Counts{}}
	l.short, l.long = time.Second, 20*day
	if o.Serve == nil {
		l.clock, l.short = retentiontest.NewClock(), 2*day
		l.clock.Pass(70 * 365 * day) // S3 compares the end of a lock with the real date
		l.ctx = machine.With(l.ctx, &machine.Machine{Now: l.clock.Now, Uptime: l.clock.Uptime})
	}
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("the steps of seed %d:\n%s", o.Seed, strings.Join(l.steps, "\n"))
		}
	})
	return l
}

// tempDir returns a folder that a tenant's gateway can pass through.
func tempDir(t *testing.T, parent string) string {
	dir, err := os.MkdirTemp(parent, "graven-life-")
	if err == nil {
		t.Cleanup(func() { _ = os.RemoveAll(dir) }) // a leftover fails no test
		err = os.Chmod(dir, 0o711)
	}
	if err != nil {
		t.Fatal(err)
	}
	return dir
}

// script returns the steps between the founding and the end.
func (l *life) script() (steps []step) {
	write, destroy := step{"write", (*life).writeAndProtect}, step{"destroy", (*life).waitAndDestroy}
	if l.Serve != nil {
		return []step{
			write,
			{"killed servers", (*life).killServers},
			{"practice restore", (*life).practise},
			{"closed class", (*life).closeBooks},
			{"single destructions", (*life).destroyVersions},
		}
	}
	for _, incident := range l.incidents() {
		steps = append(steps, write, destroy, incident)
	}
	return steps
}

// incidents returns one for each round. Most lives are short, because each step verifies the whole vault.
func (l *life) incidents() []step {
	if l.Seed < SeedsForAll {
		return []step{incidents[2*l.Seed], incidents[2*l.Seed+1]}
	}
	chosen := make([]step, pick(l, 1, 1, 1, 1, 2, 2, 2, 4))
	for i := range chosen {
		chosen[i] = pick(l, incidents...)
	}
	return chosen
}

// Absent returns the steps and outcomes that the first [SeedsForAll] lives should have had, but did not.
func (c Counts) Absent() (absent []string) {
	expected := []string{
		"erased key", "erased object", "erased file", "erased row", "erased batch", "later tag", "lock", "hold", "release", "extension",
		"deleted version", "shred --data-subject", "shred --expired", "dispose", "refused erasure", "write-off", "removal", "refused removal",
		"erased file skipped", "failed check", "failed drill", "erased in a restore", "moved survivor", "expired object",
		"erased compressed batch", "freed space", "absent index", "stale index",
		"absent catalogue", "stale catalogue", "absent memo", "stale memo",
		"destroyed version", "refused destruction", "file handed over by its own date",
	}
	for _, incident := range incidents {
		expected = append(expected, incident.name)
	}
	for _, name := range expected {
		if c[name] == 0 {
			absent = append(absent, name)
		}
	}
	return absent
}

func (l *life) step(s step) {
	l.logf("== %s", s.name)
	l.counts[s.name]++
	s.do(l)
	l.live.verify()
	l.observe()
}

func (l *life) logf(format string, args ...any) {
	l.steps = append(l.steps, strings.ReplaceAll(fmt.Sprintf(format, args...), l.dir+string(filepath.Separator), ""))
}

func (l *life) must(err error) {
	l.t.Helper()
	if err != nil {
		l.t.Fatal(err)
	}
}

func pick[T any](l *life, from ...T) T { return from[int(l.random.Float64()*float64(len(from)))] }

func (l *life) oneIn(n int) bool { return l.random.IntN(n) == 0 }

// unique returns a name that this life has not used.
func (l *life) unique(stem string) string {
	l.names++
	return fmt.Sprint(stem, l.names)
}

func (l *life) path(name string) string    { return filepath.Join(l.dir, name) }
func (l *life) newPath(stem string) string { return l.path(l.unique(stem)) }

// now returns the true time.
func (l *life) now() time.Time {
	if l.clock == nil {
		return time.Now()
	}
	return l.clock.Real()
}

// wait lets time pass. On the real clock, it lets just the short periods end.
func (l *life) wait(d time.Duration) {
	if l.clock == nil {
		l.live.outlastShortPeriods()
		return
	}
	l.logf("wait %v", d)
	l.clock.Pass(d)
}

// outlastShortPeriods sleeps until no period is about to end, so that the machine's speed decides nothing.
func (s *site) outlastShortPeriods() {
	const margin = 100 * time.Millisecond
	if s.clock == nil {
		time.Sleep(time.Until(s.changed.Add(s.short + margin)))
	}
}

func (s *site) moment() model.Moment { return model.Moment{Vault: s.model, Now: s.now()} }
