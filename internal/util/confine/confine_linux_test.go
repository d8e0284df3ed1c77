//go:build amd64 || arm64

package confine

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"graven/internal/testkit/tally"
)

// lacking are the answers of a kernel that does not have what an attack is about.
var lacking = map[syscall.Errno]bool{
	syscall.ENOSYS: true, syscall.EAFNOSUPPORT: true, syscall.EPROTONOSUPPORT: true, syscall.EOPNOTSUPP: true,
	syscall.ENOPROTOOPT: true, // with net.mptcp.enabled=0
}

// refused are the answers that mean: you may not.
var refused = map[syscall.Errno]bool{syscall.EPERM: true, syscall.EACCES: true, syscall.EXDEV: true}

// TestAttacks lets a confined process attack by all means, and one that is not,
// to see that each means is one.
func TestAttacks(t *testing.T) {
	asUsers(t, func(t *testing.T, who *user) {
		for _, confined := range []bool{true, false} {
			t.Run(fmt.Sprintf("confined=%v", confined), func(t *testing.T) { attackAs(t, who, confined) })
		}
	})
}

func attackAs(t *testing.T, who *user, confined bool) {
	w, program := place(t, who)
	victim(t, program, who, &w)
	before := look(t, w.Own)
	var a attacked
	ask(t, as(t, program, "attacker", who), order{World: w, Confine: confined}, &a, func(pid int) {
		if bare := bare(t, pid, who); bare != confined {
			t.Errorf("all threads have lost what they had: %v", bare)
		}
	})
	if len(a.Outcomes) != len(attacks) || len(a.Older) == 0 {
		t.Fatalf("%d attacks were tried, wanted %d; and %d by older threads", len(a.Outcomes), len(attacks), len(a.Older))
	}
	root := who == nil && os.Getuid() == 0
	count := 0
	for i, o := range a.Outcomes {
		switch {
		case confined && !refused[o.Number]:
			t.Errorf("%s: %v, wanted a refusal", attacks[i].name, o)
		case !confined && lacking[o.Number]:
			tally.SkipCheck(t, fmt.Sprintf("%s: this kernel cannot do that (%v)", attacks[i].name, o))
		case !confined && o.Number != 0 && (root || !attacks[i].root):
			t.Errorf("%s: %v: an attack that never succeeds shows nothing", attacks[i].name, o)
		case confined || o.Number == 0:
			count++
		}
	}
	for i, o := range a.Older {
		if refused[o.Number] != confined {
			t.Errorf("thread %d, which was there before: %v", i, o)
		}
	}
	if !confined {
		t.Logf("%d attacks succeeded", count)
		tally.Add(t, tally.PlantedBugs, 1) // to forget Enter
		return
	}
	t.Logf("%d attacks refused; in force: %+v", count, a.Done)
	if !a.Done.Seccomp || a.Done.Landlock == 0 || len(a.Done.Missing) > 0 {
		t.Errorf("in force: %+v", a.Done)
	}
	if after := look(t, w.Own); !maps.Equal(before, after) {
		t.Errorf("the store was\n%v\nand is\n%v", before, after)
	}
}

// bare tells whether no thread of a process has a capability, and all have a filter.
func bare(t *testing.T, pid int, who *user) bool {
	t.Helper()
	threads, err := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/status", pid))
	check(t, err)
	if len(threads) < 2 {
		t.Fatalf("process %d has %d threads", pid, len(threads))
	}
	want := []string{"CapPrm:\t0000000000000000", "CapEff:\t0000000000000000", "NoNewPrivs:\t1", "Seccomp:\t2"}
	if who == nil && os.Getuid() == 0 { // others cannot give back what programs could get
		want = append(want, "CapBnd:\t0000000000000000")
	}
	for _, name := range threads {
		status, err := os.ReadFile(name)
		if errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ESRCH) {
			continue // it has ended
		}
		check(t, err)
		for _, line := range want {
			if !strings.Contains(string(status), line+"\n") {
				return false
			}
		}
	}
	return true
}

// look describes all files of a folder.
func look(t *testing.T, folder string) map[string]string {
	t.Helper()
	files := map[string]string{}
	check(t, filepath.WalkDir(folder, func(name string, e fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		info, err := e.Info()
		if err != nil {
			return err
		}
		var content []byte
		if info.Mode().IsRegular() {
			content, err = os.ReadFile(name)
		}
		s := info.Sys().(*syscall.Stat_t)
		files[name] = fmt.Sprintf("%v %d:%d %v %q", info.Mode(), s.Uid, s.Gid, info.ModTime().UnixNano(), content)
		return err
	}))
	if len(files) < len(attacks) {
		t.Fatalf("%d files in %s, wanted at least %d", len(files), folder, len(attacks))
	}
	return files
}

// probed is what a prober reports.
type probed struct {
	Done         Done
	Unconfined   string // why Enter failed
	Possible     []string
	Enter, Probe time.Duration
}

func probe(in io.Reader) (any, error) {
	var o order
	if err := json.NewDecoder(in).Decode(&o); err != nil {
		return nil, err
	}
	var p probed
	start := time.Now()
	var err error
	if p.Done, err = o.enter(); err != nil {
		p.Unconfined = err.Error()
		return p, nil
	}
	p.Enter, start = time.Since(start), time.Now()
	p.Possible, err = Probe(filepath.Join(o.World.Own, "0"), filepath.Join(o.World.Foreign, "file"), o.World.Scratch)
	p.Probe = time.Since(start)
	return p, err
}

// TestProbe holds the probe against a process that is confined and one that is
// not, in which it has to find everything and leave it as it was.
func TestProbe(t *testing.T) {
	asUsers(t, func(t *testing.T, who *user) {
		w, program := place(t, who)
		before := look(t, w.Own)
		var confined, free probed
		ask(t, as(t, program, "prober", who), order{World: w, Confine: true}, &confined, nil)
		t.Logf("Enter took %v, Probe %v", confined.Enter, confined.Probe)
		if confined.Unconfined != "" || len(confined.Possible) > 0 {
			t.Errorf("possible in a confined process: %q (%s)", confined.Possible, confined.Unconfined)
		}
		ask(t, as(t, program, "prober", who), order{World: w}, &free, nil)
		t.Logf("free: Probe took %v and found %q", free.Probe, free.Possible)
		found := strings.Join(free.Possible, "\n") + "\n"
		for _, want := range []string{
			"read " + w.Foreign, "write " + w.Own, "remove ", "rename over ", "link ", "call truncate\n", "call fchmodat\n", "call fchownat\n",
			"TCP\n", "UDP\n", "netlink", "call execve\n", "call ptrace\n", "call clone", "call ioctl", "call io_uring_setup",
		} {
			if !strings.Contains(found, want) {
				t.Errorf("free, and %q is not possible", want)
			}
		}
		if after := look(t, w.Own); !maps.Equal(before, after) {
			t.Errorf("the probe did harm: the store was\n%v\nand is\n%v", before, after)
		}
		if left, err := os.ReadDir(w.Scratch); err != nil || len(left) > 0 {
			t.Errorf("the probe left %v (%v)", left, err)
		}
	})
}

// TestMissing: what a kernel does not have is said, and found by the probe.
func TestMissing(t *testing.T) {
	w, program := place(t, nil)
	for _, c := range []struct {
		missing  string
		lacking  []uint32
		possible string
		not      string
	}{
		{"Landlock", []uint32{unix.SYS_LANDLOCK_CREATE_RULESET}, "read " + w.Foreign, "TCP"},
		{"seccomp", []uint32{unix.SYS_SECCOMP}, "TCP", "read " + w.Foreign},
	} {
		var p probed
		ask(t, as(t, program, "prober", nil), order{World: w, Confine: true, Lacking: c.lacking}, &p, nil)
		if len(p.Done.Missing) != 1 || !strings.HasPrefix(p.Done.Missing[0], c.missing) || p.Done.Seccomp != (c.missing != "seccomp") || (p.Done.Landlock > 0) != (c.missing != "Landlock") {
			t.Errorf("without %s: %+v (%s)", c.missing, p.Done, p.Unconfined)
		}
		if found := strings.Join(p.Possible, "\n"); !strings.Contains(found, c.possible) || strings.Contains(found, c.not) {
			t.Errorf("without %s %q is possible, wanted %q and not %q", c.missing, found, c.possible, c.not)
		}
	}
	var p probed
	ask(t, as(t, program, "prober", nil), order{World: w, Confine: true, Lacking: []uint32{unix.SYS_LANDLOCK_CREATE_RULESET, unix.SYS_SECCOMP}}, &p, nil)
	if !strings.HasPrefix(p.Unconfined, "nothing confines") {
		t.Errorf("without both: %+v, wanted an error", p)
	}
}

// TestProbeWithoutATarget: what cannot be tried has not been refused.
func TestProbeWithoutATarget(t *testing.T) {
	here := t.TempDir()
	file := filepath.Join(here, "file")
	check(t, os.WriteFile(file, nil, 0o600))
	for _, names := range [][3]string{{file + "-", file, here}, {file, file + "-", here}, {file, file, file + "-"}, {here, file, here}} {
		if _, err := Probe(names[0], names[1], names[2]); err == nil {
			t.Errorf("no error for %q", names)
		}
	}
}

func TestLimitsMustBeThere(t *testing.T) {
	missing := filepath.Join(t.TempDir(), "missing")
	for _, l := range []Limits{{Read: []string{missing}}, {Write: []string{missing}}, {Write: []string{"/proc/self/exe"}}} {
		if _, err := Enter(l); err == nil {
			t.Fatalf("no error for %v", l)
		}
	}
	check(t, os.WriteFile(missing, nil, 0o600)) // and nothing is in force
}
