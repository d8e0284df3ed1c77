package check_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/engine/prove"
	"graven/internal/engine/vaultdir"
	"graven/internal/format/proof"
	"graven/internal/format/record"
	"graven/internal/maintenance/check"
	"graven/internal/storage/fsx"
	"graven/internal/testkit/tally"
	"graven/internal/testkit/vaulttest"
)

// onceAt lets something happen when a file is opened for the first time.
func onceAt(h *vaulttest.Hooked, name string, do func()) (happened *bool) {
	happened = new(bool)
	h.Before = func(opened string) {
		if opened == name && !*happened {
			*happened = true
			do()
		}
	}
	return happened
}

func refuseOthers(p *record.Policy) { p.Refuse = true }

// TestCheckWhileTheWorldGoesOn lets policies change, blocks be sealed and the store
// be closed at the worst moments of a check: it finds no damage where there is none,
// and puts nothing old in the place of something new.
func TestCheckWhileTheWorldGoesOn(t *testing.T) {
	policyCopy := "vaults/main/" + vaultdir.PolicyFile
	for name, c := range map[string]struct {
		at string
		do func(t *testing.T, s *vaulttest.Script, mem *fsx.Mem)
	}{
		"a policy": {"vaults/main/log/log-0000000000000000.jsonl", func(t *testing.T, s *vaulttest.Script, _ *fsx.Mem) {
			if _, err := s.SetPolicy(refuseOthers); err != nil {
				t.Error(err)
			}
			if err := s.Vault.Publish(); err != nil {
				t.Error(err)
			}
		}},
		"blocks are sealed": {"vaults/main/blocks/open/main-00000000.blk", func(t *testing.T, s *vaulttest.Script, _ *fsx.Mem) {
			for i := range 3 { // sealed, recorded, and their open files gone
				if err := s.Vault.Publish(); err != nil {
					t.Error(err)
				}
				s.Group(vaulttest.Put(fmt.Sprint("later", i), "v"))
			}
			if err := s.Vault.Publish(); err != nil {
				t.Error(err)
			}
		}},
	} {
		t.Run(name, func(t *testing.T) {
			mem := fsx.NewMem()
			h := &vaulttest.Hooked{Disk: mem}
			s := vaulttest.NewScript(t, h, vaulttest.Small)
			for i := range 12 {
				s.Group(vaulttest.Put(fmt.Sprint("k", i), fmt.Sprint("value number ", i, strings.Repeat(".", 40))))
			}
			if err := s.Vault.Committer().SyncLog(); err != nil {
				t.Fatal(err)
			}
			var happened *bool
			r, err := check.Run(context.Background(), s.Store, "main", check.Options{Quick: true, Progress: func(int64, int64) {
				if happened == nil {
					happened = onceAt(h, c.at, func() { c.do(t, s, mem) })
				}
			}})
			if err != nil {
				t.Fatal(err)
			}
			if h.Before = nil; happened == nil || !*happened {
				t.Fatal("the moment never came")
			}
			if len(r.Findings) > 0 {
				t.Errorf("a healthy vault has %v", r.Findings)
			}
			_, number := s.Vault.Policy()
			s.Close()
			if got := string(vaulttest.ReadAll(mem, policyCopy)); strings.Contains(got, "refuse") != (number == 1) {
				t.Errorf("policy %d is in force, %s is %s", number, vaultdir.PolicyFile, got)
			}
			if r := vaulttest.CheckAll(t, mem, false); len(r.Findings) > 0 {
				t.Errorf("afterwards it has %v", r.Findings)
			}
		})
	}
}

// TestCheckEndsWithTheStore closes the store under a check, and lets another process
// go on: what the check still does leaves that alone.
func TestCheckEndsWithTheStore(t *testing.T) {
	mem := fsx.NewMem()
	h := &vaulttest.Hooked{Disk: mem}
	s := vaulttest.NewScript(t, h, vaulttest.Small)
	s.Group(vaulttest.Put("a", "1"))
	if err := s.Vault.Publish(); err != nil {
		t.Fatal(err)
	}
	var happened *bool
	_, err := check.Run(context.Background(), s.Store, "main", check.Options{Progress: func(int64, int64) {
		if happened != nil {
			return
		}
		happened = onceAt(h, "vaults/main/blocks/open/log-00000001.blk", func() {})
		if err := s.Store.Close(); err != nil {
			t.Error(err)
		}
		another, err := vaulttest.Open(context.Background(), vaulttest.ScriptHost(mem, 9), vaulttest.ScriptOptions())
		if err != nil {
			t.Fatal(err)
		}
		o := &vaulttest.Script{T: t, Store: another}
		o.Vault = o.Main()
		if _, err := o.SetPolicy(refuseOthers); err != nil {
			t.Error(err)
		}
		o.Close()
	}})
	if happened == nil || !errors.Is(err, base.ErrClosed) {
		t.Errorf("closed: %v, the check ended with %v", happened != nil, err)
	}
	if got := string(vaulttest.ReadAll(mem, "vaults/main/"+vaultdir.PolicyFile)); !strings.Contains(got, "refuse") {
		t.Errorf("a store that was closed wrote into another's: %s", got)
	}
}

// looks is a context that ends after so many looks at it.
type looks struct {
	context.Context
	left int
}

func (l *looks) Err() error {
	if l.left--; l.left < 0 {
		return context.Canceled
	}
	return nil
}

// TestTwoRebuilds lets two rebuilds of a vault look at it before either opens it.
func TestTwoRebuilds(t *testing.T) {
	mem := fsx.NewMem()
	vaulttest.DerivedStory(t, mem)
	var both sync.WaitGroup
	both.Add(2)
	var looks atomic.Int32
	store, err := vaulttest.Open(context.Background(), vaulttest.ScriptHost(&vaulttest.Hooked{Disk: mem, Opened: func(name string) {
		if name == "vaults/main/checkpoint" && looks.Add(1) <= 2 {
			both.Done()
			both.Wait()
		}
	}}, 3), vaulttest.ScriptOptions())
	if err != nil {
		t.Fatal(err)
	}
	var done sync.WaitGroup
	for range 2 {
		done.Go(func() {
			r, err := check.Run(context.Background(), store, "main", check.Options{Rebuild: true})
			if err != nil || len(r.Findings) > 0 {
				t.Errorf("%+v, %v", r, err)
			}
		})
	}
	done.Wait()
	if err := store.Close(); err != nil {
		t.Error(err)
	}
}

// TestCheckGivenUp gives a check up at every moment: it changes nothing.
func TestCheckGivenUp(t *testing.T) {
	mem := fsx.NewMem()
	s := vaulttest.NewScript(t, mem, vaulttest.Small)
	for i := range 3 {
		s.Group(vaulttest.Put(fmt.Sprint("a", i), "1"))
	}
	if _, err := s.SetPolicy(refuseOthers); err != nil {
		t.Fatal(err)
	}
	if err := s.Vault.Publish(); err != nil {
		t.Fatal(err)
	}
	want := string(vaulttest.ReadAll(mem, "vaults/main/"+vaultdir.PolicyFile))
	for n := range 400 {
		r, err := check.Run(&looks{context.Background(), n}, s.Store, "main", check.Options{})
		if got := string(vaulttest.ReadAll(mem, "vaults/main/"+vaultdir.PolicyFile)); got != want {
			t.Fatalf("given up after %d looks, with %v, %v: %s is %s", n, err, r, vaultdir.PolicyFile, got)
		}
		if err == nil {
			s.Close()
			return
		}
	}
	t.Error("it never comes to an end")
}

// TestEverythingAtOnce lets writers, signers, policies, readers, checks and rebuilds
// meet in one vault, and closes it under them.
func TestEverythingAtOnce(t *testing.T) {
	tally.FromCI(t)
	mem := fsx.NewMem()
	host := vaulttest.ScriptHost(mem, 1)
	var clock sync.Mutex
	now := host.Now
	host.Now = func() time.Time { clock.Lock(); defer clock.Unlock(); return now() }
	host.After = time.After
	host.Rand = &lockedRand{r: host.Rand.(*rand.ChaCha8)}
	ctx := context.Background()
	store, err := vaulttest.Create(ctx, host, base.CreateOptions{Genesis: vaulttest.Small}, base.Options{PublishEvery: time.Millisecond, WALBytes: 4096, Queue: 8})
	if err != nil {
		t.Fatal(err)
	}
	v, err := store.Vault(ctx, "main")
	if err != nil {
		t.Fatal(err)
	}
	alice, key := vaulttest.ActorKey(t, "alice", proof.TypeEd25519)
	expect := func(doing string, err error, fine ...error) {
		for _, f := range append(fine, base.ErrClosed) {
			if err == nil || errors.Is(err, f) {
				return
			}
		}
		t.Errorf("%s: %v", doing, err)
	}
	const commits = 400
	var done atomic.Int64
	var wg sync.WaitGroup
	for w := range 4 {
		wg.Go(func() {
			for i := 0; done.Add(1) <= commits; i++ {
				tx := vaulttest.Put(fmt.Sprintf("k%d/%d", w, i), fmt.Sprint(i))
				if i%2 == 0 {
					vaulttest.Signed(tx, "alice", alice)
				}
				_, err := v.Commit(ctx, tx)
				expect("commit", err, base.ErrDenied)
			}
		})
	}
	going := func() bool { return done.Load() < commits }
	wg.Go(func() {
		for i := 0; going(); i++ {
			doc, n := v.Policy()
			doc.Actors = nil
			if i%2 == 0 {
				doc.Actors = []record.PolicyActor{{Actor: "alice", Keys: []string{key}}}
			}
			_, err := v.SetPolicy(ctx, doc, n)
			expect("policy", err, base.ErrConflict)
		}
	})
	wg.Go(func() {
		for i := 0; going(); i++ {
			r, err := check.Run(ctx, store, "main", check.Options{Rebuild: i%2 == 0})
			expect("check", err)
			if err == nil && len(r.Findings) > 0 {
				t.Errorf("check finds %v", r.Findings)
			}
		}
	})
	wg.Go(func() {
		for going() {
			expect("publish", v.Publish())
			_, err := prove.List(v.View(), ledger.Query{Compact: true, Limit: 3})
			expect("list", err)
		}
	})
	wg.Wait()
	if err := store.Close(); err != nil {
		t.Error(err)
	}
	if r := vaulttest.CheckAll(t, mem, false); len(r.Findings) > 0 {
		t.Errorf("afterwards it has %v", r.Findings)
	}
}

// lockedRand is randomness for several goroutines.
type lockedRand struct {
	mu sync.Mutex
	r  *rand.ChaCha8
}

func (l *lockedRand) Read(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.r.Read(p)
}
