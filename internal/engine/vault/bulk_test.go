package vault_test

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/engine/vault"
	"graven/internal/format/record"
	"graven/internal/format/state"
	"graven/internal/storage/fsx"
	"graven/internal/testkit/tally"
	"graven/internal/testkit/vaulttest"
)

// bulkModel is what a vault must hold, computed one key at a time.
type bulkModel struct {
	values map[string]string // of live keys
	state  state.Map
}

// transaction writes ascending keys, and says whether one of its conditions fails.
func (m *bulkModel) transaction(rng *rand.Rand) (tx *vault.Tx, values map[string]string, conflict bool) {
	tx, values = &vault.Tx{}, map[string]string{}
	tx.Grow(rng.IntN(100))
	at, step, careless := rng.IntN(3000), 1<<rng.IntN(5), rng.IntN(4) == 0
	for range 1 + rng.IntN(150) {
		at += 1 + rng.IntN(step)
		key, value := fmt.Sprintf("k%05d", at), []string{"", "same", fmt.Sprint("value ", rng.Int())}[min(rng.IntN(6), 2)]
		_, live := m.values[key]
		switch {
		case live && !careless && rng.IntN(2) == 0:
			tx.Delete([]byte(key), vault.DeleteOptions{})
			continue
		case live && !careless:
			tx.Put([]byte(key), vault.Bytes([]byte(value)), vault.PutOptions{})
		default:
			tx.Put([]byte(key), vault.Bytes([]byte(value)), vault.PutOptions{If: &record.Cond{Kind: record.Absent}})
			conflict = conflict || live
		}
		values[key] = value
	}
	return tx, values, conflict
}

// apply checks the links of a committed transaction, and puts its ops one by one.
func (m *bulkModel) apply(t *testing.T, w *ledger.View, seq uint64, values map[string]string) {
	t.Helper()
	ops, err := w.Ops(seq)
	if err != nil {
		t.Fatal(err)
	}
	for _, op := range ops {
		old, there, _ := m.state.Get(op.StoredKey())
		if op.N != old.N+1 || op.Prev != old.Seq {
			t.Fatalf("key %s: version %d after seq %d, but the last was %d at seq %d", op.Key, op.N, op.Prev, old.N, old.Seq)
		}
		if !there {
			old.Created = seq
		}
		line, err := op.Append(nil)
		edit := m.state.Edit()
		leaf := state.Leaf{Key: op.StoredKey(), Digest: record.OpDigest(line), Seq: seq, N: op.N, Created: old.Created, Live: op.Kind == record.OpPut}
		if err := errors.Join(err, edit.Put(leaf)); err != nil {
			t.Fatal(err)
		}
		m.state = edit.Map()
		if m.values[string(op.Key)] = values[string(op.Key)]; !leaf.Live {
			delete(m.values, string(op.Key))
		}
	}
}

// compare checks the state root, and reads all values with ReadValues.
func (m *bulkModel) compare(t *testing.T, w *ledger.View) {
	t.Helper()
	if !slices.Equal(w.State().Spaces()[len(w.State().Spaces())-1:], m.state.Spaces()) {
		t.Fatalf("the state is %v, expected %v", w.State().Spaces(), m.state.Spaces())
	}
	entries, read := listAll(t, w), 0
	err := w.ReadValues(entries, func(i int, value []byte) error {
		if want, ok := m.values[string(entries[i].Key)]; !ok || string(value) != want || i != read {
			return fmt.Errorf("key %s is %q, expected %q", entries[i].Key, value, want)
		}
		read++
		return nil
	})
	if err != nil || read != len(m.values) {
		t.Fatalf("%d of %d values: %v", read, len(m.values), err)
	}
}

func listAll(t *testing.T, w *ledger.View) (entries []ledger.Entry) {
	t.Helper()
	for e, err := range w.List(ledger.Query{}) {
		if err != nil {
			t.Fatal(err)
		}
		entries = append(entries, e)
	}
	return entries
}

// Transactions of many ascending keys give the links, conflicts, state and values of the
// general rules, live and after a replay.
func TestBulkAgainstModel(t *testing.T) {
	for seed := range tally.Seeds(uint64(tally.RareCases(2, 3, 20, 200))) {
		rng := rand.New(rand.NewPCG(seed, 3))
		s := vaulttest.NewScript(t, fsx.NewMem(), func(g *record.Genesis) { g.RunOps, g.BlockBytes = 300, 20_000 })
		m := &bulkModel{values: map[string]string{}}
		for range 20 {
			before := s.Vault.View()
			tx, values, conflict := m.transaction(rng)
			receipts, err := vaulttest.CommitGroup(s.Vault, tx)
			if conflict != errors.Is(err, base.ErrConflict) || !conflict && err != nil {
				t.Fatalf("seed %d: %v, expected a conflict: %v", seed, err, conflict)
			}
			if conflict {
				continue
			}
			w := s.Vault.View()
			m.apply(t, w, receipts[0].Seq, values)
			from, to := fmt.Appendf(nil, "k%05d", rng.IntN(4000)), fmt.Appendf(nil, "k%05d", rng.IntN(6000))
			want := slices.ContainsFunc(tx.Ops(), func(op record.Op) bool { return string(from) <= string(op.Key) && string(op.Key) < string(to) })
			if got, err := w.Changed(from, to, before.Seq()); got != want || err != nil {
				t.Fatalf("seed %d: changed from %s to %s: %v, %v", seed, from, to, got, err)
			}
			var next []byte
			for e := range w.List(ledger.Query{From: from, Deleted: true, Limit: 1}) {
				next = e.Key
			}
			if got, err := w.NextWritten(from); string(got) != string(next) || err != nil {
				t.Fatalf("seed %d: next after %s: %s, %v, expected %s", seed, from, got, err, next)
			}
			switch rng.IntN(8) {
			case 0:
				s.Close()
				s.Reopen()
			case 1, 2:
				if err := s.Vault.Publisher().Settle(); err != nil {
					t.Fatal(err)
				}
			}
			m.compare(t, s.Vault.View())
		}
		s.Close()
	}
}

// ReadValues hashes each value of a stretch, takes a second copy if there is one, and reads
// chunked values too.
func TestReadValuesOfDamage(t *testing.T) {
	mem := fsx.NewMem()
	s := vaulttest.NewScript(t, mem, vaulttest.Small)
	defer s.Close()
	long := strings.Repeat("0123456789", 25)
	s.Group(vaulttest.Put("a", "value 1", "b", "value 2", "c", "value 3"), s.Stage("d", long))
	damageValue(t, s.Vault, mem, "value 2")
	w := s.Vault.View()
	read := func() (values []string, err error) {
		err = w.ReadValues(listAll(t, w), func(_ int, value []byte) error {
			values = append(values, string(value))
			return nil
		})
		return values, err
	}
	if got, err := read(); !errors.Is(err, base.ErrDamaged) || !slices.Equal(got, []string{"value 1"}) {
		t.Errorf("with a damaged value: %q, %v", got, err)
	}
	if err := s.Vault.Ledger().Blocks.WriteHealed(record.IDOf([]byte("value 2")), []byte("value 2")); err != nil {
		t.Fatal(err)
	}
	if got, err := read(); err != nil || !slices.Equal(got, []string{"value 1", "value 2", "value 3", long}) {
		t.Errorf("with a second copy: %q, %v", got, err)
	}
}

// A large transaction stores a known value only once, whether memory or a segment knows it, and
// repairs a copy that has rotted.
func TestBulkFindsKnownValues(t *testing.T) {
	mem := fsx.NewMem()
	s := vaulttest.NewScript(t, mem, func(g *record.Genesis) { g.RunOps, g.BlockBytes = 50, 2000 })
	values := func(prefix string, from, to int) *vault.Tx {
		tx := &vault.Tx{}
		for i := from; i < to; i++ {
			tx.Put(fmt.Appendf(nil, "%s%03d", prefix, i), vault.Bytes(fmt.Append(nil, "value ", i)), vault.PutOptions{})
		}
		return tx
	}
	for from := 0; from < 180; from += 60 {
		s.Group(values("a", from, from+60))
		if err := s.Vault.Publisher().Settle(); err != nil {
			t.Fatal(err)
		}
	}
	s.Close()
	s.Reopen()
	defer s.Close()
	s.Group(values("a", 180, 185))
	damageValue(t, s.Vault, mem, "value 7")
	damageValue(t, s.Vault, mem, "value 182")
	before := s.Vault.Status().Artifacts
	s.Group(values("b", 0, 200))
	if added, heals := s.Vault.Status().Artifacts-before, s.Vault.Ledger().Blocks.Heals(); added != 15+1 || heals != 2 { // one more has the op lines
		t.Errorf("%d new artifacts, %d repairs", added, heals)
	}
}
