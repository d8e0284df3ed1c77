package lanes

import (
	"bytes"
	"context"
	"errors"
	"io"
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	"graven/internal/copy/delta"
	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/engine/store"
	"graven/internal/engine/vault"
	"graven/internal/format/record"
	"graven/internal/maintenance/disposal"
	"graven/internal/maintenance/filing"
	"graven/internal/maintenance/scrub"
	"graven/internal/storage/fsx"
)

func must[T any](v T, err error) T {
	check(err)
	return v
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}

// machine is a store in memory with a vault "main". Its clock stands still, so no test can depend on one.
type machine struct {
	t      testing.TB
	disk   *fsx.Mem
	random io.Reader
	store  *store.Store
	vault  *vault.Vault
}

// seeded is a random source for several goroutines.
type seeded struct {
	mu sync.Mutex
	r  *rand.ChaCha8
}

func (s *seeded) Read(p []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.r.Read(p)
}

func newMachine(t testing.TB, name string) *machine {
	m := &machine{t: t, random: &seeded{r: rand.NewChaCha8(record.IDOf([]byte(name)))}}
	m.open(fsx.NewMem())
	t.Cleanup(m.close)
	return m
}

func (m *machine) open(disk *fsx.Mem) {
	host := base.Host{Disk: disk, Now: func() time.Time { return time.Unix(1_900_000_000, 0) }, Rand: m.random}
	m.disk, m.store = disk, must(store.OpenForSync(m.t.Context(), host, base.Options{SnapshotCommits: -1, SnapshotEvery: -1, ScrubPeriod: -1}, scrub.New))
	v, err := m.store.Vault(m.t.Context(), "main")
	if errors.Is(err, base.ErrNoVault) {
		v, err = m.store.CreateVault(m.t.Context(), base.CreateOptions{})
	}
	m.vault = must(v, err)
}

func (m *machine) close() { check(m.store.Close()) }

// restart continues on another disk. With a clone of the present one, that is a crash.
func (m *machine) restart(disk *fsx.Mem) {
	m.close()
	m.open(disk)
}

// testHome is a machine as a [Home]. Its hooks run around each commit, and may be nil.
type testHome struct {
	*machine
	before, after func(*Batch) error
}

func newHome(t testing.TB) *testHome { return &testHome{machine: newMachine(t, "home")} }

func (h *testHome) View(context.Context) (Reader, error) { return h.reader(), nil }

func (h *testHome) Rules(ctx context.Context) (filing.Rules, error) {
	return filing.Read(ctx, disposal.RetentionOf(h.vault))
}

func (h *testHome) reader() Reader { return Stored{h.vault.View()} }

func (h *testHome) Commit(ctx context.Context, b *Batch) (uint64, error) {
	tx := &vault.Tx{Class: b.Class, DataSubject: b.DataSubject}
	for _, op := range b.Ops {
		var value vault.Content
		if op.HasValue() {
			var err error
			if value, err = h.vault.StageFor(ctx, must(op.Open()), b.Class); err != nil {
				return 0, err
			}
			defer value.Discard()
		}
		switch {
		case op.Kind == record.OpPut:
			tx.Put(op.Key, value, vault.PutOptions{Type: op.Type, If: op.If})
		case op.Kind == record.OpAppend:
			tx.Append(value, op.Type)
		case op.Kind == record.OpDelete:
			tx.Delete(op.Key, vault.DeleteOptions{AllowAbsent: true, If: op.If})
		case op.If != nil:
			tx.Require(op.Key, *op.If)
		default:
			tx.RequireUnchanged(op.From, op.To, op.Since)
		}
	}
	if h.before != nil {
		if err := h.before(b); err != nil {
			return 0, err
		}
	}
	r, err := h.vault.Commit(ctx, tx)
	if err != nil {
		return 0, err
	}
	if h.after != nil {
		err = h.after(b)
	}
	return r.Seq, err
}

func (h *testHome) put(key, value string) {
	tx := &vault.Tx{}
	tx.Put([]byte(key), vault.Bytes([]byte(value)), vault.PutOptions{})
	must(h.vault.Commit(h.t.Context(), tx))
}

// get returns a value, or "absent".
func (h *testHome) get(key string) string {
	w := h.vault.View()
	e, err := w.Get([]byte(key))
	if errors.Is(err, base.ErrNotFound) {
		return "absent"
	}
	return string(must(must(w.Value(must(e, err))).Bytes()))
}

// receive syncs a device into a mirror of home's store.
func (h *testHome) receive(d *device, mirror string) (*ledger.View, error) {
	if _, err := delta.Sync(h.t.Context(), delta.SourceOf(d.vault), delta.NewMirror(h.store, mirror, delta.Options{})); err != nil {
		return nil, err
	}
	return must(h.store.Vault(h.t.Context(), mirror)).View(), nil
}

func (h *testHome) merge(d *device) (*Report, error) {
	return Merge(h.t.Context(), h, must(h.receive(d, d.lane.Name)))
}

// mustMerge merges, and expects so many applied transactions and conflicts.
func (h *testHome) mustMerge(d *device, applied, conflicts int) *Report {
	h.t.Helper()
	r, err := h.merge(d)
	if err != nil || r.Applied != applied || len(r.Conflicts) != conflicts {
		h.t.Fatalf("the merge applied %d, with the conflicts %s and the error %v; expected %d and %d", r.Applied, encode(r.Conflicts), err, applied, conflicts)
	}
	return r
}

type device struct {
	*machine
	lane *Lane
}

func newDevice(h *testHome, name string) *device {
	d := &device{machine: newMachine(h.t, name)}
	d.refresh(h)
	d.lane = must(Create(h.t.Context(), d.vault, must(d.store.Vault(h.t.Context(), HomeName("main"))), Identity{Name: name}))
	return d
}

func (d *device) mirror() *delta.Mirror {
	return delta.NewMirror(d.store, HomeName("main"), delta.Options{})
}

func (d *device) refresh(h *testHome) {
	must(delta.Sync(d.t.Context(), delta.SourceOf(h.vault), d.mirror()))
}

func (d *device) crash() {
	d.restart(d.disk.Clone())
	d.lane = must(Open(d.t.Context(), d.store, d.vault))
}

// copied returns a second device with the same key.
func (d *device) copied() *device {
	c := &device{machine: &machine{t: d.t, random: d.random}}
	c.open(d.disk.Clone())
	d.t.Cleanup(c.close)
	c.lane = must(Open(d.t.Context(), c.store, c.vault))
	return c
}

func (d *device) commit(ops ...Op) uint64 {
	return must(d.lane.Commit(d.t.Context(), &Tx{Ops: ops})).Seq
}

func put(key, value string) Op {
	return Op{Kind: record.OpPut, Key: []byte(key), Value: vault.Bytes([]byte(value))}
}

func del(key string) Op { return Op{Kind: record.OpDelete, Key: []byte(key), AllowAbsent: true} }

// contents returns the keys and values that a device reads, after comparing its ways of reading.
func (d *device) contents() map[string]string {
	d.t.Helper()
	w, all := must(d.lane.View()), map[string]string{}
	var keys [][]byte
	for e, err := range ListData(w.List, ledger.Query{}) {
		if got := must(w.Get(must(e, err).Key)); got.Seq != e.Seq || len(keys) > 0 && bytes.Compare(keys[len(keys)-1], e.Key) >= 0 {
			d.t.Fatalf("the list has %q at record %d after %q, and Get has it at %d", e.Key, e.Seq, keys, got.Seq)
		}
		all[string(e.Key)], keys = string(must(must(w.Value(e)).Bytes())), append(keys, bytes.Clone(e.Key))
	}
	n := 0
	for e, err := range ListData(w.List, ledger.Query{Reverse: true, Limit: 3}) {
		if n++; n > len(keys) || !bytes.Equal(must(e, err).Key, keys[len(keys)-n]) {
			d.t.Fatalf("key %d of the reverse list is %q, but the list is %q", n, e.Key, keys)
		}
	}
	if n != min(3, len(keys)) {
		d.t.Fatalf("the reverse list has %d of the keys %q", n, keys)
	}
	return all
}
