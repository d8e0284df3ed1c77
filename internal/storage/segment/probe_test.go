package segment

import (
	"bytes"
	"testing"

	"graven/internal/util/cache"
)

// TestProbeCachesOnlyWhatIsKept: a probe finds every row, and caches no page of rows unless it is told to.
func TestProbeCachesOnlyWhatIsKept(t *testing.T) {
	rows := randomRows(10_000, 20, 5)
	data := made(t, testHeader, rows, 0)
	c := cache.NewPages(64 << 20)
	r, err := Open(memory(data), "f", testHeader, 0, c)
	if err != nil {
		t.Fatal(err)
	}
	var it *Iter
	for i := 0; i < len(rows); i += 20 {
		if it = r.Probe(); !it.Seek(rows[i].Key, rows[i].Seq) || !bytes.Equal(it.Row().Key, rows[i].Key) {
			t.Fatalf("row %d is not found: %v", i, it.Err())
		}
	}
	tree := c.Len()
	if pages := len(data) / (4 << 10); tree > pages/10 {
		t.Errorf("%d of about %d pages are cached, want only those of the search tree", tree, pages)
	}
	it.Keep()
	if it.Keep(); c.Len() != tree+1 {
		t.Errorf("%d pages are cached after Keep, want %d", c.Len(), tree+1)
	}
}

func TestProberNeverDeniesAKey(t *testing.T) {
	rows := randomRows(20_000, 32, 5)
	r := opened(t, made(t, testHeader, rows, 0), testHeader, 0)
	var prober Prober
	unsure := 0
	for _, row := range rows {
		if prober.Lacks(r, row.Key) || prober.Lacks(r, row.Key[:20]) {
			t.Fatalf("the key %x is said to be absent", row.Key)
		}
		absent := append([]byte(nil), row.Key...)
		absent[31] ^= 1
		if !prober.Lacks(r, absent) {
			unsure++
		}
	}
	if unsure > len(rows)/20 { // only a key after the last row of a page is left open
		t.Errorf("%d of %d absent keys are left open", unsure, len(rows))
	}
}
