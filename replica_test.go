package graven

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"graven/internal/fsx"
	"graven/internal/tally"
	"graven/internal/wal"
	"graven/record"
)

// decidedLog is the log of a cluster, as far as a vault sees it, without a cluster: what
// its leader hands over is decided at once, or lost, as the test wants it.
type decidedLog struct {
	groups []wal.Group
	fate   func() (decided bool, err error) // of the next group; nil: decided
}

// part is one replica's side of it.
type part struct {
	log    *decidedLog
	all    []*replica
	synced uint64
	known  int // groups up to the last that left a trace, when the vault was opened
	next   *wal.Group
	live   []wal.Group // not forgotten
}

func copyOf(g *wal.Group) wal.Group {
	c := *g
	c.Lines = bytes.Clone(g.Lines)
	c.Sections = slices.Clone(g.Sections)
	for i := range c.Sections {
		c.Sections[i].Bytes = bytes.Clone(c.Sections[i].Bytes)
	}
	return c
}

func (p *part) Reserve(int) error { return nil }

func (p *part) Append(g *wal.Group) error {
	c := copyOf(g)
	p.next = &c
	return nil
}

func (p *part) Sync() error {
	decided, err := true, error(nil)
	if p.log.fate != nil {
		decided, err = p.log.fate()
	}
	if decided {
		p.log.groups = append(p.log.groups, *p.next)
	}
	if err == nil {
		p.live = append(p.live, *p.next)
	}
	return err
}
func (p *part) Secure() error { return nil }

func (p *part) Read(fn func(wal.Group) error) (wal.Report, error) {
	r := wal.Report{Files: 1}
	for _, g := range p.log.groups[:p.known] {
		if g.First+uint64(g.Records) <= p.synced {
			continue
		}
		if r.Groups++; r.Groups == 1 {
			r.First = g.Height
		}
		r.Last = g.Height
		if err := fn(copyOf(&g)); err != nil {
			return r, err
		}
	}
	return r, nil
}

func (p *part) Filed(traced func(*wal.Group) (bool, error)) error {
	p.known = 0
	for i, g := range p.log.groups {
		if g.First+uint64(g.Records) <= p.synced {
			continue
		}
		there, err := traced(&g)
		if err != nil {
			return err
		}
		if there {
			p.known = i + 1
		}
	}
	return nil
}
func (p *part) Reset() error   { return nil }
func (p *part) Confirm() error { return nil }
func (p *part) Clear() error   { return nil }

func (p *part) Oldest() uint64 {
	if len(p.live) == 0 {
		return math.MaxUint64
	}
	return p.live[0].First
}

func (p *part) Forget(height uint64) {
	p.live = slices.DeleteFunc(p.live, func(g wal.Group) bool { return g.Height <= height })
}
func (p *part) Pending() (int, int64) { return len(p.live), 0 }
func (p *part) Shrink() error         { return nil }
func (p *part) Close() error          { return nil }

func (p *part) Spread(b record.Block, open func() (fsx.File, error)) error {
	for _, r := range p.all {
		if r.part == p {
			continue
		}
		f, err := open()
		if err != nil {
			return err
		}
		if _, err := r.vault.Receive(b, f); err != nil {
			return err
		}
	}
	return nil
}

func (p *part) Fetch(b record.Block) (fsx.File, error) {
	for _, r := range p.all {
		if f, err := r.vault.OpenBlock(b); err == nil {
			return f, nil
		}
	}
	return nil, fmt.Errorf("no replica has block %v", b.ID)
}

func (p *part) Damaged(err error) { p.all[0].t.Errorf("a replica is damaged: %v", err) }

func (p *part) Heal(id record.ID) ([]byte, error) {
	for _, r := range p.all {
		if b, err := r.vault.Artifacts([]record.ID{id}); err == nil {
			return b[0], nil
		}
	}
	return nil, fmt.Errorf("no replica has artifact %v", id)
}

func (p *part) Forward(context.Context, []byte, []record.Block, func(record.Block) (fsx.File, error)) (uint64, error) {
	return 0, ErrNotLeader // the script writes at the leader
}

// replica is one of several scripted vaults of one ledger.
type replica struct {
	*script
	log  *decidedLog
	mem  *fsx.Mem
	part *part
}

func (r *replica) open() error {
	r.mem.Record()
	r.host = scriptHost(r.mem, 1)
	r.host.Share = func(_ *record.Genesis, synced uint64) (Shared, error) {
		r.part.synced, r.part.live = synced, nil
		return r.part, nil
	}
	var err error
	if r.store, err = Open(context.Background(), r.host, scriptOptions()); err != nil {
		return err
	}
	r.vault, err = r.store.Vault(context.Background(), "main")
	return err
}

// cutPower replaces the disk by one that a power cut could leave, and says what it is.
func (r *replica) cutPower(random *rand.Rand) string {
	var states []*fsx.CrashState
	from := max(0, len(r.mem.Ops())-random.IntN(80)) // maybe in the middle of what it did last
	for s := range r.mem.CrashStates(fsx.CrashOptions{From: from, MaxPerPrefix: 24, Seed: random.Uint64()}) {
		if states = append(states, s); len(states) == 24 {
			break
		}
	}
	state := states[random.IntN(len(states))]
	r.mem = state.Disk
	return state.Desc
}

// catchUp applies what was decided.
func (r *replica) catchUp() error {
	for i := range r.log.groups {
		g := copyOf(&r.log.groups[i])
		if g.Height >= r.vault.ledger.tip.height {
			r.part.live = append(r.part.live, g)
		}
		if err := r.vault.replica.apply(&g); err != nil {
			return fmt.Errorf("group %d: %w", i, err)
		}
	}
	return nil
}

// elder lets a replica be read by another one.
type elder struct{ *Vault }

func (e elder) Head(context.Context) ([]byte, error)                 { return e.Vault.Head(), nil }
func (e elder) Lines(_ context.Context, from uint64) ([]byte, error) { return e.Vault.Lines(from) }
func (e elder) Artifacts(_ context.Context, ids []record.ID) ([][]byte, error) {
	return e.Vault.Artifacts(ids)
}

func (e elder) Ended(_ context.Context, class string, number uint64) (uint64, bool, error) {
	n, ended := e.Vault.Ended(class, number)
	return n, ended, nil
}
func (e elder) Block(_ context.Context, b record.Block) (fsx.File, error) { return e.OpenBlock(b) }

// replicas are n of them, of one new vault.
func replicas(t testing.TB, n int) []*replica {
	t.Helper()
	first := fsx.NewMem()
	newScript(t, first, small).close()
	log := &decidedLog{}
	list := make([]*replica, n)
	for i := range list {
		r := &replica{script: &script{t: t}, log: log, mem: first.Clone(), part: &part{log: log, all: list}}
		if err := r.open(); err != nil {
			t.Fatal(err)
		}
		list[i] = r
	}
	return list
}

// TestReplicasHaveEqualBytes lets the leader change, lose groups, and not know what became
// of them, replicas fall behind and lose power: in the end all have the same files.
func TestReplicasHaveEqualBytes(t *testing.T) {
	for seed := range uint64(tally.Cases(3, 12, 200)) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			random := rand.New(rand.NewPCG(seed, 1))
			all := replicas(t, 3)
			log := all[0].log
			lead := 0
			all[0].vault.Lead(true)
			cuts, lost, caught := 0, 0, 0
			for _, makeTx := range history(150) {
				leader := all[lead]
				log.fate = nil
				switch random.IntN(12) {
				case 0:
					log.fate = func() (bool, error) { return true, ErrUnknown }
				case 1:
					log.fate = func() (bool, error) { return false, ErrUnknown }
				case 2:
					log.fate = func() (bool, error) { return false, ErrNotLeader }
				}
				_, err := commitGroup(leader.vault, makeTx(leader.script))
				if err != nil && log.fate == nil && !errors.Is(err, ErrNotFound) {
					t.Fatal(err)
				}
				if log.fate != nil {
					lost++
					leader.vault.Lead(false)
					lead = random.IntN(3)
					if err := all[lead].catchUp(); err != nil {
						t.Fatal(err)
					}
					all[lead].vault.Lead(true)
				}
				for i, r := range all {
					if random.IntN(5) == 0 {
						if err := r.vault.publisher.settle(); err != nil {
							t.Fatal(err)
						}
					}
					if i == lead || random.IntN(3) == 0 {
						continue
					}
					if random.IntN(20) == 0 {
						caught++
						if err := r.vault.CatchUp(context.Background(), elder{all[lead].vault}); err != nil {
							t.Fatalf("replica %d reads what it lacks: %v", i, err)
						}
					}
					if err := r.catchUp(); err != nil {
						t.Fatalf("replica %d: %v", i, err)
					}
					if random.IntN(25) == 0 {
						cuts++
						text := r.cutPower(random)
						if err := r.open(); err != nil {
							t.Fatalf("replica %d, after a power cut (%s): %v", i, text, err)
						}
					}
				}
			}
			if cuts == 0 || lost == 0 || caught == 0 {
				t.Errorf("%d replicas lost power, %d groups had no clear fate, %d caught up", cuts, lost, caught)
			}
			for _, r := range all {
				if err := r.catchUp(); err != nil {
					t.Fatal(err)
				}
			}
			want := all[0].vault.View()
			for i, r := range all {
				if got := r.vault.View(); got.Size() != want.Size() || got.head != want.head {
					t.Errorf("replica %d stands at %v, replica 0 at %v", i, got.head, want.head)
				}
				r.close()
				if rep := checkAll(t, r.mem, false); rep.Damaged() {
					t.Errorf("replica %d: %v", i, rep.Findings)
				}
				if i > 0 {
					sameTruth(t, all[0].mem, r.mem)
				}
			}
		})
	}
}

// sameTruth compares log, blocks and tiles of two replicas.
func sameTruth(t testing.TB, a, b fsx.Disk) {
	t.Helper()
	want, got := truth(t, a), truth(t, b)
	for _, files := range []map[string]string{want, got} {
		delete(files, "log/current") // a hint
		// Room for a group that was not decided may have needed the next file.
		maps.DeleteFunc(files, func(_, text string) bool { return text == "" })
	}
	for name := range want {
		if want[name] != got[name] {
			t.Errorf("%s: %d bytes here, %d there", name, len(want[name]), len(got[name]))
		}
	}
	for name := range got {
		if _, ok := want[name]; !ok {
			t.Errorf("%s is there alone", name)
		}
	}
	if len(want) < 10 {
		t.Errorf("only %d files", len(want))
	}
}
