package main

import (
	"crypto/sha256"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"

	"graven/cmd/graven/internal/cli"
	"graven/internal/testkit/tally"
)

// TestBigRoundTrip takes real files all the way: import, backup, import more,
// incremental backup, restore, adopt, sync to a mirror, export, which must give the same
// tree. It takes a part of the Go distribution, with GRAVEN_RELEASE all of it, with GRAVEN_DEEP
// all of /usr, or the tree that GRAVEN_BIG names.
func TestBigRoundTrip(t *testing.T) {
	tally.FromCI(t)
	source := os.Getenv("GRAVEN_BIG")
	switch {
	case source != "":
	case os.Getenv("GRAVEN_DEEP") != "":
		source = "/usr"
	case !tally.Release():
		source = filepath.Join(goroot(t), "src", "crypto")
	default:
		source = goroot(t)
	}
	dir := t.TempDir()
	room := func(name string) string { return filepath.Join(dir, name) }
	most := 0
	step := func(store string, args ...string) string {
		t.Helper()
		cmd := command(t, store, args...)
		cmd.Env = append(cmd.Env, "GOGC=", "GODEBUG=") // memory is measured with the runtime's defaults
		var out strings.Builder
		cmd.Stdout = &out
		cli.Must(cmd.Start())
		peak := make(chan int)
		go func() { peak <- maxResident(cmd.Process.Pid) }()
		err := cmd.Wait()
		if most = max(most, <-peak); err != nil {
			t.Fatalf("%v: %v\n%s", args, err, &out)
		}
		return out.String()
	}
	step(room("store"), "init")
	part, err := os.ReadDir(source)
	if err != nil || len(part) == 0 {
		t.Fatalf("%s: %d entries, %v", source, len(part), err)
	}
	for _, e := range part {
		if e.IsDir() { // first one folder, so that the second backup has something to add
			step(room("store"), "import", filepath.Join(source, e.Name()), "--prefix", "all/"+e.Name()+"/")
			break
		}
	}
	step(room("store"), "backup", room("backup"), "--recovery-key", recoveryPub)
	step(room("store"), "import", source, "--prefix", "all/")
	step(room("store"), "backup", room("backup"))
	step(room("twin"), "restore", "--recovery-key", recoveryKey, room("backup"))
	step(room("twin"), "adopt", "--nothing-newer")
	step(room("twin"), "put", "after", filepath.Join(room("backup"), "README.txt"))
	step("/nonexistent", "sync", room("twin"), room("mirror"))
	step(room("mirror"), "export", room("out"), "--prefix", "all/")
	if out := step(room("mirror"), "check"); !strings.HasPrefix(out, "ok: ") {
		t.Errorf("check of the mirror says %s", out)
	}
	want, got := sums(t, source), sums(t, room("out"))
	if len(want) == 0 || !maps.Equal(want, got) {
		t.Errorf("%d files in %s, %d in the export, or not the same ones", len(want), source, len(got))
	}
	t.Logf("%d files; the largest process took %d MiB", len(want), most>>10)
	if most > 400<<10 || most == 0 && runtime.GOOS == "linux" {
		t.Errorf("a process took %d MiB", most>>10)
	}
}

// maxResident watches a process until it ends, and returns the most that it had in memory, in KiB. It needs Linux.
// The figure of wait4 would include the memory of this process, and so depend on the tests that ran before.
func maxResident(pid int) (peak int) {
	for ; ; time.Sleep(time.Millisecond) {
		status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid)) // there is none once it has ended
		_, rest, running := strings.Cut(string(status), "VmHWM:")
		if !running {
			return peak
		}
		_, _ = fmt.Sscan(rest, &peak)
	}
}

// sums are the SHA-256 of the regular files below a directory.
func sums(t *testing.T, dir string) map[string][32]byte {
	t.Helper()
	all := map[string][32]byte{}
	err := filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err != nil || !d.Type().IsRegular() {
			return err
		}
		f, err := os.Open(path)
		if err != nil {
			return err
		}
		defer f.Close()
		sum := sha256.New()
		if _, err := io.Copy(sum, f); err != nil {
			return err
		}
		name, err := filepath.Rel(dir, path)
		all[name] = [32]byte(sum.Sum(nil))
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return all
}

// goroot is the folder of the Go distribution.
func goroot(t *testing.T) string {
	t.Helper()
	out, err := exec.Command("go", "env", "GOROOT").Output()
	if err != nil {
		t.Fatal("no go command: ", err)
	}
	dir, err := filepath.EvalSymlinks(strings.TrimSpace(string(out)))
	if err != nil {
		t.Fatal(err)
	}
	return dir
}
