package tables

import (
	"fmt"
	"iter"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
)

// plainView is both a ledger and the model of what a reader sees.
type plainView struct {
	View
	values map[string]string
}

func (v plainView) In(byte) View { return v }

func (v plainView) Bytes(e ledger.Entry) ([]byte, error) { return []byte(v.values[string(e.Key)]), nil }

func (v plainView) Get(key []byte) (ledger.Entry, error) {
	if v.values[string(key)] == "" {
		return ledger.Entry{}, base.ErrNotFound
	}
	return ledger.Entry{Key: key, Seq: 1}, nil
}

func (v plainView) List(q ledger.Query) iter.Seq2[ledger.Entry, error] {
	keys := slices.Sorted(maps.Keys(v.values))
	if q.Reverse {
		slices.Reverse(keys)
	}
	return func(yield func(ledger.Entry, error) bool) {
		for _, key := range keys {
			wanted := v.values[key] != "" && Span{q.From, q.To}.has([]byte(key))
			if wanted && !yield(ledger.Entry{Key: []byte(key), Seq: 1}, nil) {
				return
			}
		}
	}
}

// TestWritesAgainstAModel reads scans and frozen readers some operations after they were opened.
func TestWritesAgainstAModel(t *testing.T) {
	for seed := range uint64(12) {
		g := rand.New(rand.NewPCG(seed, 1))
		key := func() []byte { return fmt.Appendf(nil, "k%d", g.IntN(5+40*int(seed))) }
		bound := func() []byte { return [][]byte{nil, key(), key()}[g.IntN(3)] }
		l, writes := map[string]string{}, map[string]string{} // "" is a deletion
		for range 10 * seed {
			l[string(key())] = "committed"
		}
		open := func(r *Reader, writes map[string]string) (finish func()) {
			seen := maps.Clone(l)
			maps.Copy(seen, writes)
			text := func(it Item) string { b, _ := r.Text(it); return string(b) }
			k := key()
			if it, there, _ := r.Get(k); there != (seen[string(k)] != "") || text(it) != seen[string(k)] {
				t.Fatalf("seed %d: %s is %q, expected %q", seed, k, text(it), seen[string(k)])
			}
			q := ledger.Query{From: bound(), To: bound(), Reverse: g.IntN(2) == 0}
			own := slices.DeleteFunc(slices.Sorted(maps.Keys(writes)), func(k string) bool { return !Span{q.From, q.To}.has([]byte(k)) })
			if got := r.Own(q.From, q.To); !slices.Equal(got, own) || r.Wrote(q.From, q.To) != (len(own) > 0) {
				t.Fatalf("seed %d: the writes from %q to %q are %q, expected %q", seed, q.From, q.To, got, own)
			}
			scan := r.Scan(q.From, q.To, q.Reverse)
			return func() {
				var got, want []string
				for it := range scan {
					got = append(got, string(it.Key), text(it))
				}
				for e := range (plainView{values: seen}).List(q) {
					want = append(want, string(e.Key), seen[string(e.Key)])
				}
				if !slices.Equal(got, want) {
					t.Fatalf("seed %d: the scan from %q to %q gives %q, expected %q", seed, q.From, q.To, got, want)
				}
			}
		}
		r := NewReader(plainView{values: l}, true)
		var marks []map[string]string
		var waiting []func()
		for step := range 1000 {
			var err error
			switch op := g.IntN(40); {
			case op < 2:
				waiting = append(waiting, open(r, writes))
			case op < 4:
				frozen, done := r.Frozen(r.View)
				then := maps.Clone(writes)
				waiting = append(waiting, func() { open(frozen, then)(); done() })
			case op < 9 && len(waiting) > 0:
				i := g.IntN(len(waiting))
				waiting[i]()
				waiting = slices.Delete(waiting, i, i+1)
			case op == 9:
				r.Mark()
				marks = append(marks, maps.Clone(writes))
			case op == 10 && len(marks) > 0:
				i := g.IntN(len(marks))
				r.Rewind(i)
				marks, writes = marks[:i+1], maps.Clone(marks[i])
			case op == 11 && len(marks) > 0:
				marks = marks[:g.IntN(len(marks))]
				r.Release(len(marks))
			default:
				k, value := key(), strings.Repeat(fmt.Sprint(step), g.IntN(3))
				err, writes[string(k)] = r.Put(k, []byte(value), value == ""), value
			}
			if err != nil {
				t.Fatal(err)
			}
		}
	}
}

func TestFrozenReaderSeesNumbersTaken(t *testing.T) {
	r, q := NewReader(plainView{}, true), &Sequence{Number: 1}
	frozen, _ := r.Frozen(r.View)
	if err := q.Save(r, 7); err != nil {
		t.Fatal(err)
	}
	if w := frozen.Written(q.CounterKey()); w == nil || string(w.Text) != "7" {
		t.Fatalf("the counter is %v, expected 7", w)
	}
}
