package simnet

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"
)

// history sends numbered frames over a bad network and writes down what happens.
func history(seed uint64) (string, Counts) {
	w := New(seed)
	w.Default = Link{Delay: time.Millisecond, Jitter: 5 * time.Millisecond, Drop: 0.2, Duplicate: 0.2, Late: 0.1}
	var log strings.Builder
	for node := range uint64(3) {
		w.Attach(node, func(from uint64, frame []byte) {
			fmt.Fprintf(&log, "%v %d>%d %s\n", w.Now(), from, node, frame)
		})
	}
	n := 0
	w.Every(time.Millisecond, func() bool {
		w.Send(uint64(n%3), uint64((n+1)%3), fmt.Appendf(nil, "%d", n))
		n++
		return n < 300
	})
	w.Run(time.Second)
	return log.String(), w.Counts
}

// TestSeed says that all follows from the seed, and that all kinds of trouble happen.
func TestSeed(t *testing.T) {
	first, counts := history(1)
	if again, _ := history(1); again != first {
		t.Error("two runs of one seed differ")
	}
	if other, _ := history(2); other == first {
		t.Error("two seeds give the same run")
	}
	if counts.Dropped == 0 || counts.Duplicated == 0 || counts.Delivered != counts.Sent-counts.Dropped+counts.Duplicated {
		t.Errorf("%+v", counts)
	}
	var order []int
	for line := range strings.Lines(first) {
		var at string
		var from, to, n int
		if _, err := fmt.Sscanf(line, "%s %d>%d %d", &at, &from, &to, &n); err != nil {
			t.Fatal(line, err)
		}
		order = append(order, n)
	}
	if slices.IsSorted(order) {
		t.Error("no frame overtook another")
	}
}

// TestCuts says which frames a cut keeps out.
func TestCuts(t *testing.T) {
	w := New(1)
	got := map[string]bool{}
	nodes := []uint64{1, 2, 3, 4}
	for _, node := range nodes {
		w.Attach(node, func(from uint64, _ []byte) { got[fmt.Sprint(from, node)] = true })
	}
	try := func(want ...string) {
		t.Helper()
		clear(got)
		for _, a := range nodes {
			for _, b := range nodes {
				if a != b {
					w.Send(a, b, nil)
				}
			}
		}
		w.Run(time.Millisecond)
		for _, pair := range want {
			if !got[pair] {
				t.Errorf("%s did not arrive", pair)
			}
		}
		if len(got) != len(want) {
			t.Errorf("%v arrived, wanted %v", got, want)
		}
	}
	w.Split([]uint64{1, 2}, []uint64{3}, []uint64{4})
	try("1 2", "2 1")
	w.Heal()
	w.Cut(1, 2)
	try("1 3", "1 4", "2 1", "2 3", "2 4", "3 1", "3 2", "3 4", "4 1", "4 2", "4 3")
	w.Heal()
	w.Detach(1)
	w.SetLink(3, 4, Link{Drop: 1})
	try("1 2", "1 3", "1 4", "2 3", "2 4", "3 2", "4 2", "4 3")
}

// TestTime says in which order things happen.
func TestTime(t *testing.T) {
	w := New(1)
	var log []string
	note := func(s string) func() { return func() { log = append(log, fmt.Sprint(s, w.Now())) } }
	w.After(2*time.Second, note("c"))
	w.After(time.Second, note("a"))
	w.After(time.Second, note("b"))
	if w.RunUntil(500*time.Millisecond, func() bool { return len(log) > 0 }) || w.Now() != 500*time.Millisecond {
		t.Error("done too early", w.Now())
	}
	if !w.RunUntil(time.Second, func() bool { return len(log) > 0 }) || len(log) != 1 {
		t.Error("not done", log)
	}
	w.Run(2 * time.Second)
	if want := []string{"a1s", "b1s", "c2s"}; !slices.Equal(log, want) || w.Now() != 3*time.Second || w.Step() {
		t.Errorf("%v at %v, wanted %v", log, w.Now(), want)
	}
}
