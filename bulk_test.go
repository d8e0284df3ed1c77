package graven

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"graven/internal/fsx"
	"graven/internal/tally"
	"graven/record"
	"graven/state"
)

// bulkModel is what a vault must hold, computed one key at a time.
type bulkModel struct {
	values map[string]string // of live keys
	state  state.Map
}

// transaction writes ascending keys, and says whether one of its conditions fails.
func (m *bulkModel) transaction(rng *rand.Rand) (tx *Tx, values map[string]string, conflict bool) {
	tx, values = &Tx{}, map[string]string{}
	tx.Grow(rng.IntN(100))
	at, step, careless := rng.IntN(3000), 1<<rng.IntN(5), rng.IntN(4) == 0
	for range 1 + rng.IntN(150) {
		at += 1 + rng.IntN(step)
		key, value := fmt.Sprintf("k%05d", at), []string{"", "same", fmt.Sprint("value ", rng.Int())}[min(rng.IntN(6), 2)]
		_, live := m.values[key]
		switch {
		case live && !careless && rng.IntN(2) == 0:
			tx.Delete([]byte(key), DeleteOptions{})
			continue
		case live && !careless:
			tx.Put([]byte(key), Bytes([]byte(value)), PutOptions{})
		default:
			tx.Put([]byte(key), Bytes([]byte(value)), PutOptions{If: &record.Cond{Kind: record.Absent}})
			conflict = conflict || live
		}
		values[key] = value
	}
	return tx, values, conflict
}

// apply checks the links of a committed transaction, and puts its ops one by one.
func (m *bulkModel) apply(t *testing.T, w *View, seq uint64, values map[string]string) {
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
func (m *bulkModel) compare(t *testing.T, w *View) {
	t.Helper()
	if !slices.Equal(w.state.Spaces()[len(w.state.Spaces())-1:], m.state.Spaces()) {
		t.Fatalf("the state is %v, expected %v", w.state.Spaces(), m.state.Spaces())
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

func listAll(t *testing.T, w *View) (entries []Entry) {
	t.Helper()
	for e, err := range w.List(Query{}) {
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
	for seed := range uint64(tally.Cases(2, 20, 200)) {
		rng := rand.New(rand.NewPCG(seed, 3))
		s := newScript(t, fsx.NewMem(), func(g *record.Genesis) { g.RunOps, g.BlockBytes = 300, 20_000 })
		m := &bulkModel{values: map[string]string{}}
		for range 20 {
			before := s.vault.View()
			tx, values, conflict := m.transaction(rng)
			receipts, err := commitGroup(s.vault, tx)
			if conflict != errors.Is(err, ErrConflict) || !conflict && err != nil {
				t.Fatalf("seed %d: %v, expected a conflict: %v", seed, err, conflict)
			}
			if conflict {
				continue
			}
			w := s.vault.View()
			m.apply(t, w, receipts[0].Seq, values)
			from, to := fmt.Appendf(nil, "k%05d", rng.IntN(4000)), fmt.Appendf(nil, "k%05d", rng.IntN(6000))
			want := slices.ContainsFunc(tx.ops, func(op record.Op) bool { return string(from) <= string(op.Key) && string(op.Key) < string(to) })
			if got, err := w.Changed(from, to, before.Seq()); got != want || err != nil {
				t.Fatalf("seed %d: changed from %s to %s: %v, %v", seed, from, to, got, err)
			}
			var next []byte
			for e := range w.List(Query{From: from, Deleted: true, Limit: 1}) {
				next = e.Key
			}
			if got, err := w.NextWritten(from); string(got) != string(next) || err != nil {
				t.Fatalf("seed %d: next after %s: %s, %v, expected %s", seed, from, got, err, next)
			}
			switch rng.IntN(8) {
			case 0:
				s.close()
				s.reopen()
			case 1, 2:
				if err := s.vault.publisher.settle(); err != nil {
					t.Fatal(err)
				}
			}
			m.compare(t, s.vault.View())
		}
		s.close()
	}
}

// ReadValues hashes each value of a stretch, takes a second copy if there is one, and reads
// chunked values too.
func TestReadValuesOfDamage(t *testing.T) {
	mem := fsx.NewMem()
	s := newScript(t, mem, small)
	defer s.close()
	long := strings.Repeat("0123456789", 25)
	s.group(put("a", "value 1", "b", "value 2", "c", "value 3"), s.stage("d", long))
	damageValue(t, s.vault, mem, "value 2")
	w := s.vault.View()
	read := func() (values []string, err error) {
		err = w.ReadValues(listAll(t, w), func(_ int, value []byte) error {
			values = append(values, string(value))
			return nil
		})
		return values, err
	}
	if got, err := read(); !errors.Is(err, ErrDamaged) || !slices.Equal(got, []string{"value 1"}) {
		t.Errorf("with a damaged value: %q, %v", got, err)
	}
	if err := s.vault.ledger.blocks.WriteHealed(record.IDOf([]byte("value 2")), []byte("value 2")); err != nil {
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
	s := newScript(t, mem, func(g *record.Genesis) { g.RunOps, g.BlockBytes = 50, 2000 })
	values := func(prefix string, from, to int) *Tx {
		tx := &Tx{}
		for i := from; i < to; i++ {
			tx.Put(fmt.Appendf(nil, "%s%03d", prefix, i), Bytes(fmt.Append(nil, "value ", i)), PutOptions{})
		}
		return tx
	}
	for from := 0; from < 180; from += 60 {
		s.group(values("a", from, from+60))
		if err := s.vault.publisher.settle(); err != nil {
			t.Fatal(err)
		}
	}
	s.close()
	s.reopen()
	defer s.close()
	s.group(values("a", 180, 185))
	damageValue(t, s.vault, mem, "value 7")
	damageValue(t, s.vault, mem, "value 182")
	before := s.vault.Status().Artifacts
	s.group(values("b", 0, 200))
	if added, heals := s.vault.Status().Artifacts-before, s.vault.ledger.blocks.Heals(); added != 15+1 || heals != 2 { // one more has the op lines
		t.Errorf("%d new artifacts, %d repairs", added, heals)
	}
}
