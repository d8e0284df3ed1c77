package index

import (
	"bytes"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"graven/internal/format/record"
	"graven/internal/testkit/tally"
)

// tableModel has the versions of each key, oldest first.
type tableModel map[string][]Version

// upTo returns the versions of a key with a seq in [floor, pos], newest first.
func (m tableModel) upTo(key string, floor, pos uint64) (list []Version) {
	for _, v := range slices.Backward(m[key]) {
		if floor <= v.Seq && v.Seq <= pos {
			list = append(list, v)
		}
	}
	return list
}

func sameItems(a, b []Item) bool {
	return slices.EqualFunc(a, b, func(a, b Item) bool { return bytes.Equal(a.Key, b.Key) && a.Version == b.Version })
}

// check compares all of a table's answers at one position with the model.
func (m tableModel) check(t *testing.T, table *table, pos uint64, reverse bool) {
	t.Helper()
	var newest, all, got []Item
	for _, key := range slices.Sorted(maps.Keys(m)) {
		want := m.upTo(key, table.floor, pos)
		if got := table.history([]byte(key), pos, 5); !slices.Equal(got, want[:min(5, len(want))]) {
			t.Fatalf("history of %q at %d: %v, expected %v", key, pos, got, want)
		}
		if v, ok := table.at([]byte(key), pos); ok != (len(want) > 0) || ok && v != want[0] {
			t.Fatalf("%q at %d: %v, expected the first of %v", key, pos, v, want)
		} else if ok {
			newest = append(newest, Item{[]byte(key), v})
		}
		for _, v := range want {
			all = append(all, Item{[]byte(key), v})
		}
	}
	for from, to := []byte{}, []byte(nil); ; {
		items, last := table.scan(from, to, pos, reverse)
		if got = append(got, items...); last == nil {
			break
		} else if reverse {
			to = last
		} else {
			from = after(last)
		}
	}
	if reverse {
		slices.Reverse(got)
	}
	if !sameItems(got, newest) {
		t.Fatalf("the scan at %d differs: %d items, expected %d", pos, len(got), len(newest))
	}
	run := table.between(table.floor, pos+1)
	got = nil
	for items := range run.batches {
		got = append(got, items...)
	}
	if keys, versions := run.count(); !sameItems(got, all) || keys != uint64(len(newest)) || versions != uint64(len(all)) {
		t.Fatalf("the run up to %d differs: %d versions of %d keys, expected %d of %d", pos, versions, keys, len(all), len(newest))
	}
}

// Runs end, groups are refused and segments are sealed at unrelated points.
func TestTableAgainstModel(t *testing.T) {
	for seed := range tally.Seeds(uint64(tally.RareCases(3, 10, 30, 300))) {
		rng := rand.New(rand.NewPCG(seed, 5))
		table, m := newTable(), tableModel{}
		for seq := uint64(1); seq < 600; {
			first, touched := seq, []string{}
			for end := seq + 1 + rng.Uint64N(12); seq < end; seq++ {
				for range rng.IntN(12) {
					key := fmt.Sprint("a long shared prefix/", rng.IntN(1<<rng.IntN(12)))
					if old := m[key]; len(old) > 0 && old[len(old)-1].Seq == seq {
						continue
					}
					v := Version{Seq: seq, N: uint64(len(m[key]) + 1), Size: rng.Uint64(), Type: []string{"", "a/b", "c/d"}[rng.IntN(3)]}
					if rng.IntN(9) == 0 {
						v.Chunks = new(record.ID)
					}
					must(t, table.add([]byte(key), &v))
					if table.add([]byte(key), &v) == nil {
						t.Fatalf("seed %d: a version was added twice", seed)
					}
					m[key], touched = append(m[key], v), append(touched, key)
				}
			}
			if rng.IntN(2+int(seed%3)*8) == 0 {
				table.endRun()
			}
			if rng.IntN(5) == 0 {
				m.check(t, table, seq-rng.Uint64N(seq-table.floor+1)/2, rng.IntN(2) == 0)
			}
			switch rng.IntN(24) {
			case 0:
				table.purge(table.floor + rng.Uint64N(seq-table.floor+1))
			case 1, 2, 3, 4, 5, 6, 7, 8, 9:
				for _, key := range touched {
					before := len(m[key])
					m[key] = slices.DeleteFunc(m[key], func(v Version) bool { return v.Seq >= first })
					if n := table.cut([]byte(key), first); n != before-len(m[key]) {
						t.Fatalf("seed %d: %d versions were cut, expected %d", seed, n, before-len(m[key]))
					}
				}
				seq = first
			}
			if len(table.gens) > maxGenerations {
				t.Fatalf("seed %d: %d generations", seed, len(table.gens))
			}
		}
	}
}

func TestRefusedGroupsAreFreed(t *testing.T) {
	table, m := newTable(), tableModel{}
	for seq := uint64(1); seq <= 40; seq++ {
		v := Version{Seq: seq, N: seq, Type: "a/b"}
		must(t, table.add([]byte("kept"), &v))
		m["kept"] = append(m["kept"], v)
	}
	for i := range 20 * versionPage {
		key := fmt.Append(nil, i)
		must(t, table.add(key, &Version{Seq: 41, N: 1}))
		table.cut(key, 41)
	}
	if g := table.gens[0]; g.count > 2*versionPage || len(g.newest) > 2*versionPage {
		t.Errorf("memory holds %d versions of %d keys", g.count, len(g.newest))
	}
	for pos := range uint64(42) {
		m.check(t, table, pos, false)
	}
}

func TestPurgeFreesTheRun(t *testing.T) {
	table, key, seq := newTable(), make([]byte, 0, 16), uint64(0)
	const perRun = 4 * versionPage
	allocs := testing.AllocsPerRun(3, func() {
		seq++
		for i := range perRun {
			key = append(key[:0], byte(seq), byte(i), byte(i>>8))
			if err := table.add(key, &Version{Seq: seq, N: 1, Type: "a/b"}); err != nil {
				t.Fatal(err)
			}
		}
		table.endRun()
		if table.purge(seq); len(table.gens) != 1 || table.gens[0].count != perRun {
			t.Fatalf("%d generations are left after run %d", len(table.gens), seq)
		}
	})
	if allocs > perRun/32 {
		t.Errorf("%v allocations for %d versions", allocs, perRun)
	}
}
