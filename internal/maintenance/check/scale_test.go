package check_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/format/notice"
	"graven/internal/format/record"
	"graven/internal/maintenance/check"
	"graven/internal/storage/fsx"
	"graven/internal/storage/fsx/osfs"
	"graven/internal/testkit/heaptest"
	"graven/internal/testkit/tally"
	"graven/internal/testkit/vaulttest"
)

// TestCheckResume cancels a check at each of its looks in turn, and lets it go on: no
// sealed block is read twice, and what is damaged is found all the same.
func TestCheckResume(t *testing.T) {
	tally.FromCI(t)
	mem, _ := vaulttest.Settled(t, 40)
	ctx := context.Background()
	step := 3
	if testing.Short() {
		step = 9
	}
	for _, damaged := range []bool{false, true} {
		from := mem.Clone()
		bad := ""
		if damaged {
			for _, f := range vaulttest.Walk(t, from, "vaults/main/blocks/sealed") {
				bad = strings.TrimPrefix(f, "vaults/main/")
			}
			content := vaulttest.ReadAll(from, "vaults/main/"+bad)
			vaulttest.Overwrite(t, from, "vaults/main/"+bad, int64(len(content)/2), []byte{content[len(content)/2] ^ 1})
		}
		var whole *check.Report
		interrupted := 0
		for stop := 1; ; stop += step {
			store, err := vaulttest.Open(ctx, vaulttest.ScriptHost(from.Clone(), 4), vaulttest.ScriptOptions())
			if err != nil {
				t.Fatal(err)
			}
			cut, cancel := context.WithCancel(ctx)
			looks := 0
			r, err := check.Run(cut, store, "main", check.Options{Progress: func(int64, int64) {
				if looks++; looks == stop {
					cancel()
				}
			}})
			cancel()
			if err == nil {
				whole = r
				_ = store.Close()
				break
			}
			if !errors.Is(err, context.Canceled) {
				t.Fatal(err)
			}
			interrupted++
			again, err := check.Run(ctx, store, "main", check.Options{Resume: true})
			if err != nil {
				t.Fatal(err)
			}
			if again.Damaged() != damaged || damaged && !slices.ContainsFunc(again.Findings, func(f base.Finding) bool { return f.File == bad }) {
				t.Errorf("stopped at look %d, and went on: %v", stop, again.Findings)
			}
			if !slices.ContainsFunc(notice.Texts(again.Notes), func(n string) bool { return strings.Contains(n, "check") }) {
				t.Errorf("the report does not say what it was: %v", again.Notes)
			}
			third, err := check.Run(ctx, store, "main", check.Options{Resume: true})
			if err != nil || third.Bytes < again.Bytes || third.Damaged() != damaged {
				t.Errorf("after its end: %d bytes, before %d, %v", third.Bytes, again.Bytes, err)
			}
			_ = store.Close()
		}
		if interrupted < 60/step || whole == nil {
			t.Errorf("interrupted %d times", interrupted)
		}
	}
}

// TestCheckSkipsVerified counts the bytes of a check that goes on behind the blocks.
func TestCheckSkipsVerified(t *testing.T) {
	mem, _ := vaulttest.Settled(t, 40)
	ctx := context.Background()
	store, err := vaulttest.Open(ctx, vaulttest.ScriptHost(mem, 4), vaulttest.ScriptOptions())
	if err != nil {
		t.Fatal(err)
	}
	defer store.Close()
	full, err := check.Run(ctx, store, "main", check.Options{})
	if err != nil {
		t.Fatal(err)
	}
	cut, cancel := context.WithCancel(ctx)
	_, err = check.Run(cut, store, "main", check.Options{Progress: func(done, _ int64) {
		if done >= full.Bytes*9/10 {
			cancel()
		}
	}})
	if !errors.Is(err, context.Canceled) {
		t.Fatal(err)
	}
	rest, err := check.Run(ctx, store, "main", check.Options{Resume: true})
	if err != nil || rest.Bytes >= full.Bytes || rest.Damaged() || rest.Size != full.Size || rest.State != full.State || rest.Blocks != full.Blocks {
		t.Errorf("%v: a whole check reads %d bytes, the rest %d\n%+v", err, full.Bytes, rest.Bytes, rest)
	}
}

// weighing is a disk that does not sync.
type weighing struct{ fsx.Disk }

func (w *weighing) Open(name string, mode fsx.Mode) (fsx.File, error) {
	f, err := w.Disk.Open(name, mode)
	return noSync{f}, err
}

// SyncDir does nothing: no power is cut here, and a slow disk is not what is weighed.
func (w *weighing) SyncDir(string) error { return nil }

type noSync struct{ fsx.File }

func (noSync) Sync() error { return nil }

// TestCheckMemory checks a vault of many keys: what lives in memory while the log is
// replayed does not grow with them, as it does where nothing may be written.
func TestCheckMemory(t *testing.T) {
	tally.FromCI(t)
	if !ownProcess(t) { // in this one, earlier tests have memory that goes in between
		return
	}
	const keys, perGroup = 60_000, 2000 // with 150,000: 14 MiB and 58 MiB
	root, err := osfs.Open(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	disk := &weighing{Disk: root}
	o := vaulttest.ScriptOptions()
	o.StateBytes, o.WALBytes = 2<<20, 8<<20
	ctx := context.Background()
	store, err := vaulttest.Create(ctx, vaulttest.ScriptHost(disk, 1), base.CreateOptions{Genesis: func(g *record.Genesis) { g.RunOps = 4000 }}, o)
	if err != nil {
		t.Fatal(err)
	}
	v, err := store.Vault(ctx, "main")
	if err != nil {
		t.Fatal(err)
	}
	for i := 0; i < keys; i += perGroup {
		tx := new(vault.Tx)
		for k := range perGroup {
			tx.Put([]byte(fmt.Sprintf("a key of some length %09d", (i+k)*7919%keys)), vault.Bytes([]byte("v")), vault.PutOptions{})
		}
		if _, err := vaulttest.CommitGroup(v, tx); err != nil {
			t.Fatal(err)
		}
		if err := v.Publisher().Settle(); err != nil {
			t.Fatal(err)
		}
	}
	if err := store.Close(); err != nil {
		t.Fatal(err)
	}
	heap := func() int64 {
		runtime.GC()
		time.Sleep(10 * time.Millisecond) // finalizers run, which keep a closed store's cache
		return heaptest.Live()
	}
	most := map[bool]int64{}
	for _, readOnly := range []bool{true, false} {
		o.ReadOnly = readOnly
		store, err := vaulttest.Open(ctx, vaulttest.ScriptHost(disk, 2), o)
		if err != nil {
			t.Fatal(err)
		}
		if !readOnly {
			if _, err := store.Vault(ctx, "main"); err != nil {
				t.Fatal(err)
			}
		}
		before := heap()
		looks := 0
		look := func(int64, int64) {
			looks++
			if looks%7 != 0 {
				return
			}
			if now := heap(); now > before+most[readOnly] {
				most[readOnly] = now - before
			}
		}
		r, err := check.Run(ctx, store, "main", check.Options{Progress: look})
		if err != nil || len(r.Findings) > 0 {
			t.Fatal(err, r)
		}
		if err := store.Close(); err != nil {
			t.Fatal(err)
		}
	}
	t.Logf("%d keys: %d KiB on disk's side, %d KiB in memory alone", keys, most[false]>>10, most[true]>>10)
	if bound := int64(14 << 20); most[false] == 0 || most[false] > bound || most[true] < most[false] {
		t.Errorf("the check had %d bytes in memory, wanted at most %d and fewer than %d", most[false], bound, most[true])
	}
}

// ownProcess tells whether the process runs this test alone. If not, it starts one that
// does, and has its result.
func ownProcess(t *testing.T) bool {
	const env = "GRAVEN_TEST_ALONE"
	if os.Getenv(env) != "" {
		return true
	}
	child := exec.Command(os.Args[0], "-test.v", "-test.run=^"+t.Name()+"$")
	child.Env = append(os.Environ(), env+"=1")
	out, err := child.CombinedOutput()
	t.Logf("%s", out)
	if err != nil {
		t.Error(err)
	}
	return false
}
