package scratch

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"graven/internal/testkit/tally"
)

var errFull = errors.New("full")

// memoryFile fails one write after it has stored a part of it.
type memoryFile struct {
	data   []byte
	failIn int // writes; 0: never
}

func (f *memoryFile) WriteAt(p []byte, at int64) (n int, err error) {
	if f.failIn--; f.failIn == 0 {
		p, err = p[:len(p)/2], errFull
	}
	f.data = append(f.data, make([]byte, max(0, int(at)+len(p)-len(f.data)))...)
	return copy(f.data[at:], p), err
}

func (f *memoryFile) ReadAt(p []byte, at int64) (int, error) {
	if int(at)+len(p) > len(f.data) {
		return 0, io.EOF
	}
	return copy(p, f.data[at:]), nil
}

func (f *memoryFile) Close() error { return nil }

// TestSnapshotsEqualMaps adds enough runs for two levels of merges, with failures, and then reads all snapshots.
func TestSnapshotsEqualMaps(t *testing.T) {
	random, file := rand.New(rand.NewPCG(tally.Seed(1), 41)), &memoryFile{}
	store := New(file)
	key := func() string { return fmt.Sprintf("%03d%s", random.IntN(600), strings.Repeat("k", 150)) }
	snapshots, models := []Snapshot{nil}, []map[string]string{{}}
	for len(snapshots) <= fanOut*fanOut+3 {
		model, writes := maps.Clone(models[len(models)-1]), map[string]Pair{}
		for range 1 + random.IntN(80) {
			p := Pair{Key: key(), Deleted: random.IntN(4) == 0}
			if model[p.Key] = "deleted"; !p.Deleted {
				p.Value, p.Note = fmt.Appendf(nil, "%0*d", random.IntN(1<<random.IntN(14)), random.Int()), []byte("note")[:random.IntN(5)]
				model[p.Key] = string(p.Value) + "|" + string(p.Note)
			}
			writes[p.Key] = p
		}
		file.failIn = random.IntN(8)
		sorted := slices.SortedFunc(maps.Values(writes), func(a, b Pair) int { return strings.Compare(a.Key, b.Key) })
		next, err := store.Add(snapshots[len(snapshots)-1], len(sorted), slices.Values(sorted))
		if err == nil {
			snapshots, models = append(snapshots, next), append(models, model)
		} else if !errors.Is(err, errFull) {
			t.Fatal(err)
		}
	}
	if runs := len(snapshots[len(snapshots)-1]); runs != 4 {
		t.Errorf("the last snapshot has %d runs", runs)
	}
	text := func(it Item) string {
		b, err := store.Read(it.Value)
		if err != nil || it.Deleted {
			return fmt.Sprint(map[bool]any{true: "deleted", false: err}[err == nil])
		}
		return string(b[:len(b)-it.Note]) + "|" + string(b[len(b)-it.Note:])
	}
	for i, snapshot := range snapshots {
		for n := range 12 {
			k := key()
			if it, found, err := store.Get(snapshot, k); err != nil || found != (models[i][k] != "") || found && text(it) != models[i][k] {
				t.Fatalf("snapshot %d: key %.3s gives %+v, %v, %v", i, k, it, found, err)
			}
			from, to, reverse := []string{"", k, k[:3]}[n%3], []string{"", key()}[n/3%2], n >= 6
			want := slices.DeleteFunc(slices.Sorted(maps.Keys(models[i])), func(k string) bool { return k < from || to != "" && k >= to })
			if reverse {
				slices.Reverse(want)
			}
			var got []string
			scan := store.Scan(snapshot, from, to, reverse)
			for it, more := scan.Next(); more; it, more = scan.Next() {
				if got = append(got, it.Key); n == 0 && text(it) != models[i][it.Key] {
					t.Fatalf("snapshot %d: key %.3s has the value %.50s", i, it.Key, text(it))
				}
			}
			if scan.Err() != nil || !slices.Equal(got, want) {
				t.Fatalf("snapshot %d: [%.3s, %.3s), reverse %v, gives %.3s, %v; expected %.3s", i, from, to, reverse, got, scan.Err(), want)
			}
		}
	}
}
