package simdevice

import (
	"bytes"
	"testing"
)

func TestCutLosesReordersAndTears(t *testing.T) {
	d := New(1 << 20)
	write := func(b byte, n int, off int64) {
		if _, err := d.WriteAt(bytes.Repeat([]byte{b}, n), off); err != nil {
			t.Fatal(err)
		}
	}
	write('s', 6000, 0)
	if err := d.Sync(); err != nil {
		t.Fatal(err)
	}
	write('1', 2000, 3000)
	write('2', 10, 5500)
	seen := map[string]bool{}
	for seed := range uint64(100) {
		got := make([]byte, 6000)
		if _, err := d.Cut(seed).ReadAt(got, 0); err != nil {
			t.Fatal(err)
		}
		first, second := bytes.Count(got, []byte("1")), bytes.Count(got, []byte("2"))
		if seed == LoseAll && first+second > 0 || seed == KeepAll && first+second != 2010 {
			t.Errorf("seed %d kept %d bytes", seed, first+second)
		}
		if bytes.Count(got[:3000], []byte("s"))+bytes.Count(got[5000:5500], []byte("s")) != 3500 {
			t.Errorf("seed %d changed synced bytes", seed)
		}
		seen["reordered"] = seen["reordered"] || first == 0 && second == 10
		seen["partial"] = seen["partial"] || first > 0 && first < 2000
		seen["torn"] = seen["torn"] || bytes.IndexByte(got, Garbage) >= 0
	}
	for outcome, ok := range seen {
		if !ok {
			t.Errorf("no cut was %s", outcome)
		}
	}
}
