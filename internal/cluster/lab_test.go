package cluster

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"graven/internal/cluster/groups"
	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/engine/vault"
	"graven/internal/storage/fsx"
)

// lab is a cluster of machines in one process, on disks in memory, with a network of its own. It
// lives in a bubble of testing/synctest: time passes only when nobody has anything to do. So
// nobody may sleep with a mutex that others want: time would stand still.
type lab struct {
	t    testing.TB
	net  *network
	work sync.WaitGroup // processes that begin or end
	tune func(*Options, *base.Options)

	equip func(*machine, *base.Host) // changes the host of each process; may be nil

	ledgerStuck atomic.Bool  // no machine can open the vault "ledger" for writing
	skipped     atomic.Int64 // nanoseconds that have passed on all machines without being simulated

	vaults   []string   // their names
	mu       sync.Mutex // guards what follows
	random   *rand.Rand
	machines []*machine
	history  []string // what happened, for people
	failed   error    // the first thing that must not be
	began    time.Time
}

// machine is a disk, on which one process after the other lives.
type machine struct {
	lab             *lab
	member          Member
	founders, known []Member

	disk    *fsx.Mem // guarded by lab.mu
	life    *life    // guarded by lab.mu; nil: it is off
	boots   int      // guarded by lab.mu
	removed bool     // guarded by lab.mu: it does not belong to the cluster any more
}

// newLab has a machine for each region that is named.
func newLab(t testing.TB, seed uint64, regions ...string) *lab {
	l := &lab{t: t, random: rand.New(rand.NewPCG(seed, 5)), began: time.Now()}
	l.net = newNetwork(l, rand.New(rand.NewPCG(seed, 6)))
	var founders []Member
	for i, region := range regions {
		id := groups.NodeID(i + 1)
		founders = append(founders, Member{ID: id, Name: fmt.Sprintf("node%d", id), Address: fmt.Sprint("lab", id), Region: region})
	}
	for _, m := range founders {
		l.add(m, founders, nil)
	}
	t.Cleanup(func() { // nothing is left of a test that has failed
		for _, m := range l.machines {
			m.crash(false)
		}
		l.work.Wait()
	})
	return l
}

// add brings a machine with an empty disk into the lab.
func (l *lab) add(m Member, founders, known []Member) *machine {
	l.mu.Lock()
	defer l.mu.Unlock()
	a := &machine{lab: l, member: m, founders: founders, known: known, disk: fsx.NewMem()}
	a.disk.Record()
	l.machines = append(l.machines, a)
	return a
}

// all lists the machines that belong to the cluster.
func (l *lab) all() (list []*machine) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, m := range l.machines {
		if !m.removed {
			list = append(list, m)
		}
	}
	return list
}

// draw returns a number from 0 to n-1.
func (l *lab) draw(n int) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.random.IntN(n)
}

func (l *lab) note(format string, args ...any) {
	line := fmt.Sprintf(format, args...)
	l.mu.Lock()
	defer l.mu.Unlock()
	line = fmt.Sprintf("%9.4f %s", time.Since(l.began).Seconds(), line)
	l.history = append(l.history, line)
	if talk {
		fmt.Fprintln(os.Stderr, line)
	}
}

// talk lets the lab say at once what happens.
var talk = os.Getenv("GRAVEN_TALK") != ""

// Write takes a line of a node's log into the history.
func (l *lab) Write(p []byte) (int, error) {
	l.note("%s", strings.TrimSuffix(string(p), "\n"))
	return len(p), nil
}

// fail keeps the first thing that went wrong.
func (l *lab) fail(format string, args ...any) {
	err := fmt.Errorf(format, args...)
	l.note("WRONG: %v", err)
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.failed == nil {
		l.failed = err
	}
}

// wrong returns what fail kept.
func (l *lab) wrong() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.failed
}

// life is one process.
type life struct {
	machine *machine
	node    atomic.Pointer[Node] // nil while it opens
	ready   chan struct{}        // closed when it takes part
	over    chan struct{}        // closed when it is gone
	ended   atomic.Bool
	cancel  context.CancelFunc // of Open

	disk  lifeDisk
	ice   gate         // it is frozen while this is closed
	clock atomic.Int64 // by how many nanoseconds its clock is wrong
	known atomic.Pointer[map[groups.NodeID]bool]

	handlers sync.Map // of requests, by the peer that sends them
}

// boot starts the process of a machine, if it has none.
func (m *machine) boot() *life {
	l := m.lab
	l.mu.Lock()
	defer l.mu.Unlock()
	if m.life != nil {
		return m.life
	}
	p := &life{machine: m, ready: make(chan struct{}), over: make(chan struct{})}
	p.disk.begin(p, m.disk)
	m.life = p
	m.boots++
	id, boot := m.member.ID, fmt.Sprint(m.boots)
	host := base.Host{
		Disk: &p.disk, Owner: "a lab", After: p.after,
		Now:    func() time.Time { return time.Now().Add(time.Duration(p.clock.Load() + l.skipped.Load())) },
		Uptime: func() (string, time.Duration) { return boot, time.Since(l.began) + time.Duration(l.skipped.Load()) },
		Rand:   rand.NewChaCha8([32]byte{byte(id), byte(l.random.Uint64()), byte(l.random.Uint64())}),
	}
	logger := slog.New(slog.NewTextHandler(l, &slog.HandlerOptions{Level: slog.LevelWarn, ReplaceAttr: func(_ []string, a slog.Attr) slog.Attr {
		if a.Key == slog.TimeKey {
			return slog.Attr{}
		}
		return a
	}})).With("node", id)
	o := Options{
		Self: m.member, Founders: m.founders, Known: m.known, Network: wire{l.net, p}, Bind: p.node.Store, Logger: logger,
		Shards: 2, LogBytes: 1 << 15, CutEntries: 200, SpreadAfter: -1,
		Tick: 100*time.Millisecond + time.Duration(len(l.machines)*1000+int(id%997))*time.Nanosecond, // never at the same instant as others
	}
	vaults := base.Options{ScrubPeriod: -1, SnapshotEvery: -1, CacheBytes: 1 << 20, Queue: 1024, Logger: logger}
	if l.equip != nil {
		l.equip(m, &host)
	}
	if l.tune != nil {
		l.tune(&o, &vaults)
	}
	ctx, cancel := context.WithCancel(context.Background())
	p.cancel = cancel
	l.work.Go(func() {
		defer cancel()
		n, err := Open(ctx, host, vaults, o)
		if err != nil {
			if !p.ended.Load() {
				l.fail("node %d does not start: %w", id, err)
			}
			return
		}
		l.mu.Lock()
		gone := p.ended.Load()
		if !gone {
			close(p.ready)
		}
		l.mu.Unlock()
		if gone {
			_ = n.Close() // of a disk that is gone
		}
	})
	return p
}

// after is a clock that stands still while the process does.
func (p *life) after(d time.Duration) <-chan time.Time {
	c := make(chan time.Time, 1)
	time.AfterFunc(d, func() {
		if p.ice.pass(p.over) {
			c <- time.Now()
		}
	})
	return c
}

// take ends the part of a process in the lab, and reports whether it was still there.
func (p *life) take() bool {
	if p.ended.Swap(true) {
		return false
	}
	close(p.over)
	p.cancel()
	return true
}

// crash ends the process of a machine at once: it is killed, and the disk has what it wrote; or the
// power fails, and the disk has any part of what was not synced.
func (m *machine) crash(power bool) {
	m.lab.mu.Lock()
	p := m.life
	m.lab.mu.Unlock()
	if p != nil {
		p.crash(power)
	}
}

// crash ends this process, and not one that came behind it.
func (p *life) crash(power bool) {
	m := p.machine
	l := m.lab
	l.mu.Lock()
	defer l.mu.Unlock()
	if !p.take() {
		return
	}
	m.life = nil
	if power {
		var states []*fsx.CrashState
		for s := range m.disk.CrashStates(fsx.CrashOptions{MaxPerPrefix: 8, Seed: l.random.Uint64(), From: len(m.disk.Ops())}) {
			states = append(states, s)
		}
		m.disk = states[l.random.IntN(len(states))].Disk
		m.disk.Record()
	} else {
		m.disk.Kill()
	}
	l.work.Go(func() { // nothing that it does reaches anybody
		select {
		case <-p.ready:
			_ = p.node.Load().Close()
		default: // who opens it closes it
		}
	})
}

// now returns the process of a machine, nil if there is none that takes part.
func (m *machine) now() *life {
	m.lab.mu.Lock()
	defer m.lab.mu.Unlock()
	if m.life != nil {
		select {
		case <-m.life.ready:
			return m.life
		default:
		}
	}
	return nil
}

// start boots machines, all if none is named, and returns when they take part.
func (l *lab) start(list ...*machine) {
	l.t.Helper()
	if len(list) == 0 {
		list = l.all()
	}
	for _, m := range list {
		m.boot()
	}
	for _, m := range list {
		select {
		case <-m.boot().ready:
		case <-time.After(time.Minute):
			l.t.Fatalf("node %d does not start: %v", m.member.ID, l.wrong())
		}
	}
}

// stop closes nodes, all if none is named, as an operator does.
func (l *lab) stop(list ...*machine) {
	l.t.Helper()
	if len(list) == 0 {
		list = l.all()
	}
	for _, m := range list {
		p := m.now()
		if p == nil {
			continue
		}
		if err := p.node.Load().Close(); err != nil {
			l.t.Errorf("node %d: %v", m.member.ID, err)
		}
		l.mu.Lock()
		p.take()
		m.life = nil
		l.mu.Unlock()
	}
	l.work.Wait()
}

// node returns the node of a machine that is on.
func (l *lab) node(i int) *Node {
	l.t.Helper()
	p := l.all()[i].now()
	if p == nil {
		l.t.Fatalf("machine %d is off", i)
	}
	return p.node.Load()
}

// until tries until it works, for a minute.
func (l *lab) until(what string, try func(ctx context.Context) error) {
	l.t.Helper()
	if err := l.insist(time.Minute, try); err != nil {
		l.t.Fatalf("%s: %v\n%s", what, err, l.tail(60))
	}
}

func (l *lab) insist(long time.Duration, try func(ctx context.Context) error) error {
	end := time.Now().Add(long)
	for {
		ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
		err := try(ctx)
		cancel()
		if err == nil || time.Now().After(end) {
			return err
		}
		time.Sleep(50 * time.Millisecond)
	}
}

// tail is the end of the history.
func (l *lab) tail(n int) string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return strings.Join(l.history[max(0, len(l.history)-n):], "\n")
}

// found makes a vault.
func (l *lab) found(name, region string) {
	l.t.Helper()
	l.vaults = append(l.vaults, name)
	l.until("founding vault "+name, func(ctx context.Context) error {
		err := errors.New("no node of the region is on")
		for _, m := range l.all() {
			if p := m.now(); p != nil && m.member.Region == region {
				if err = p.node.Load().CreateVault(ctx, base.CreateOptions{Vault: name}); errors.Is(err, base.ErrVaultExists) {
					err = nil
				}
				break
			}
		}
		return err
	})
}

// put writes one key through a node.
func (l *lab) put(n *Node, name, key, value string) {
	l.t.Helper()
	l.until("writing "+key, func(ctx context.Context) error {
		v, err := n.Vault(ctx, name)
		if err != nil {
			return err
		}
		tx := &vault.Tx{Actor: "lab", ID: key + "=" + value[:min(len(value), 20)]}
		tx.Put([]byte(key), vault.Bytes([]byte(value)), vault.PutOptions{})
		_, err = v.Commit(ctx, tx)
		return err
	})
}

// get reads one key at a node, after a barrier.
func get(ctx context.Context, n *Node, vault, key string) (string, error) {
	v, err := n.Barrier(ctx, vault)
	if err != nil {
		return "", err
	}
	return read(v.View(), key)
}

// read returns "" for an absent key.
func read(w *ledger.View, key string) (string, error) {
	e, err := w.Get([]byte(key))
	if errors.Is(err, base.ErrNotFound) || err == nil && !e.Live {
		return "", nil
	}
	if err != nil {
		return "", err
	}
	value, err := w.Value(e)
	if err != nil {
		return "", err
	}
	b, err := value.Bytes()
	return string(b), err
}
