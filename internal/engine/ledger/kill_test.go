package ledger_test

import (
	"bufio"
	"context"
	"crypto/rand"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"graven/internal/engine/base"
	"graven/internal/engine/store"
	"graven/internal/engine/vault"
	"graven/internal/maintenance/check"
	"graven/internal/storage/fsx"
	"graven/internal/storage/fsx/osfs"
	"graven/internal/testkit/tally"
	"graven/internal/testkit/vaulttest"
)

const killEnv = "GRAVEN_KILL_CHILD" // the folder in which a child process is to write until it is killed

const killAtEnv = "GRAVEN_KILL_AT" // the pattern of the file at whose sync the child asks to be killed

// TestKillWhileKeeping kills a process with signal 9 that writes from several
// goroutines and seals a block with every few groups, each time at a moment at which it
// makes a file of another kind: index segments of ended runs and merged ones, state
// pages, snapshots, tiles. What was acknowledged is there, all is whole, and nothing
// gathers.
func TestKillWhileKeeping(t *testing.T) {
	tally.FromCI(t)
	if dir := os.Getenv(killEnv); dir != "" {
		writeUntilKilled(t, dir)
		return
	}
	dir := t.TempDir()
	patterns := map[string]string{
		"a segment":        "index/*/.new-*-0-*",
		"a merged segment": "index/*/.new-*-[1-9]-*",
		"state pages":      "state/.new-*",
		"a manifest":       "snapshots/*/.new-*",
		"a pin":            "snapshots/.new-*",
		"a tile":           "tile/0/.new-*",
	}
	rounds := tally.Cases(1, 1, 20)
	acknowledged := map[string]string{}
	for range rounds {
		for _, what := range slices.Sorted(maps.Keys(patterns)) {
			t.Log("killing at", what)
			got := killWhen(t, dir, "vaults/main/"+patterns[what])
			for key, root := range got {
				acknowledged[key] = root
			}
			intact(t, dir, acknowledged)
		}
	}
	if len(acknowledged) < 50 {
		t.Errorf("only %d receipts", len(acknowledged))
	}
	tally.Add(t, tally.Kills, rounds*len(patterns))
}

// realVault opens the store in a folder, or makes it.
func realVault(t *testing.T, dir string, watch func(fsx.Call) error, o base.Options) (*store.Store, *vault.Vault) {
	t.Helper()
	disk, err := osfs.Open(dir)
	if err != nil {
		t.Fatal(err)
	}
	ctx := context.Background()
	host := base.Host{Disk: fsx.Fault(disk, watch), Now: time.Now, After: time.After, Rand: rand.Reader, Owner: fmt.Sprint("process ", os.Getpid())}
	store, err := vaulttest.Open(ctx, host, o)
	if err != nil {
		store, err = vaulttest.Create(ctx, host, base.CreateOptions{Genesis: vaulttest.Small}, o)
	}
	if err != nil {
		t.Fatal(err)
	}
	v, err := store.Vault(ctx, "main")
	if err != nil {
		t.Fatal(err)
	}
	return store, v
}

// writeUntilKilled commits, and tells each receipt: key, size, root.
func writeUntilKilled(t *testing.T, dir string) {
	var receipts atomic.Int64
	stop := func(c fsx.Call) error {
		if met, _ := filepath.Match(os.Getenv(killAtEnv), c.Name); met && c.Op == "sync" && receipts.Load() > 10 {
			fmt.Println("kill")
			time.Sleep(time.Minute)
		}
		return nil
	}
	_, v := realVault(t, dir, stop, base.Options{
		PublishEvery: 5 * time.Millisecond, SnapshotCommits: 25, SnapshotKeep: 1, StateBytes: 4096, SnapshotBytes: 1, WALBytes: 4096, BatchOps: 4, LockWait: time.Minute,
	})
	var out sync.Mutex
	var next atomic.Uint64
	next.Store(v.View().Size())
	var done sync.WaitGroup
	for range 4 {
		done.Go(func() {
			for {
				key := fmt.Sprintf("key-%d", next.Add(1))
				r, err := v.Commit(context.Background(), vaulttest.Put(key, "value of "+key, "hot", key))
				if err != nil {
					t.Error(err)
					return
				}
				out.Lock()
				fmt.Printf("%s %d %v\n", key, r.Size, r.Root)
				out.Unlock()
				receipts.Add(1)
			}
		})
	}
	done.Wait()
}

// killWhen lets a child write and kills it when a file shows up.
// It returns what the child was told before: the size and root of each key.
func killWhen(t *testing.T, dir, pattern string) (got map[string]string) {
	t.Helper()
	// Under make test-arm the kernel cannot run this program without the emulator.
	args := append(strings.Fields(os.Getenv("GRAVEN_EMULATOR")), os.Args[0], "-test.run=^TestKillWhileKeeping$", "-test.timeout=5m")
	child := exec.Command(args[0], args[1:]...)
	child.Env = append(os.Environ(), killEnv+"="+dir, killAtEnv+"="+pattern)
	out, err := child.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := child.Start(); err != nil {
		t.Fatal(err)
	}
	got = map[string]string{}
	killed := false
	for r := bufio.NewReader(out); ; {
		line, err := r.ReadString('\n') // the last may be cut off: then nobody was told
		if err != nil {
			break
		}
		if key, rest, ok := strings.Cut(strings.TrimSuffix(line, "\n"), " "); ok && strings.HasPrefix(key, "key-") {
			got[key] = rest
		} else if key == "kill" {
			killed = child.Process.Kill() == nil
		}
	}
	if !killed {
		t.Errorf("the child ended without writing %s", pattern)
	}
	_ = child.Wait() // it was killed
	return got
}

// intact opens the store after a kill and holds it against all receipts.
func intact(t *testing.T, dir string, acknowledged map[string]string) {
	t.Helper()
	store, v := realVault(t, dir, nil, base.Options{WALBytes: 4096, StateBytes: 4096, SnapshotCommits: -1, SnapshotEvery: -1, LockWait: time.Minute})
	w := v.View()
	for key, receipt := range acknowledged {
		e, err := w.Get([]byte(key))
		if err != nil {
			t.Fatalf("%s was acknowledged: %v", key, err)
		}
		value, err := w.Value(e)
		if err != nil || string(value.Whole()) != "value of "+key {
			t.Fatalf("%s: %v", key, err)
		}
		var size uint64
		var want string
		if _, err := fmt.Sscan(receipt, &size, &want); err != nil {
			t.Fatal(err)
		}
		if root, err := v.Ledger().RootAt(size); err != nil || root.String() != want {
			t.Fatalf("%s was acknowledged with root %s at size %d, the log has %v, %v", key, want, size, root, err)
		}
	}
	report, err := check.Run(context.Background(), store, "main", check.Options{})
	if err != nil || report.Damaged() {
		t.Fatalf("check: %v, %v", err, report.Findings)
	}
	if err := store.Close(); err != nil {
		t.Fatal(err)
	}
	var left []string
	err = filepath.WalkDir(filepath.Join(dir, "vaults", "main"), func(path string, d os.DirEntry, err error) error {
		if err == nil && path == filepath.Join(dir, "vaults", "main", "snapshots") {
			return filepath.SkipDir // the next snapshot sweeps there
		}
		if err == nil && strings.HasPrefix(d.Name(), ".new-") {
			left = append(left, path)
		}
		return err
	})
	if err != nil || len(left) > 0 {
		t.Errorf("%v is left over, %v", left, err)
	}
	sets, err := filepath.Glob(filepath.Join(dir, "vaults", "main", "state", "*"))
	if slices.Sort(sets); err != nil || len(sets) > 60 {
		t.Errorf("%d files of state pages, %v", len(sets), err)
	}
}
