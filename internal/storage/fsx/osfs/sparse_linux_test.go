package osfs

import (
	"os"
	"path/filepath"
	"testing"
)

// TestNextData checks that no data is skipped, whether it is synced or not. A file system
// need not report its holes, so the test does not require that anything is skipped.
func TestNextData(t *testing.T) {
	raw, err := os.Create(filepath.Join(t.TempDir(), "sparse"))
	if err != nil {
		t.Fatal(err)
	}
	f := &file{f: raw, name: "sparse"}
	defer f.Close()
	const size, at = 8 << 20, 5<<20 + 17
	if err := f.Truncate(size); err != nil {
		t.Fatal(err)
	}
	if err := f.Reserve(4<<20, 2<<20); err != nil {
		t.Fatal(err)
	}
	if _, err := f.WriteAt([]byte("x"), at); err != nil {
		t.Fatal(err)
	}
	for _, when := range []string{"before the sync", "after the sync"} {
		for _, off := range []int64{0, 4 << 20, at} {
			if next := f.NextData(off); next < off || next > at {
				t.Errorf("%s: NextData(%d) = %d, but there is data at %d", when, off, next, at)
			}
		}
		if next := f.NextData(7 << 20); next < 7<<20 {
			t.Errorf("%s: NextData in the last hole = %d", when, next)
		}
		if err := f.Sync(); err != nil {
			t.Fatal(err)
		}
	}
}
