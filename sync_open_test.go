package graven

import (
	"regexp"
	"testing"

	"graven/internal/fsx"
)

// TestRottenFrameOfJoinedGroups: what one frame of the WAL has lost, a recovery takes from the log.
func TestRottenFrameOfJoinedGroups(t *testing.T) {
	from, delta := longStory(t, 1, 45)
	to, o := fsx.NewMem(), scriptOptions()
	o.walBytes = 1 << 20
	store, err := OpenForSync(t.Context(), scriptHost(to, 6), o)
	if err != nil {
		t.Fatal(err)
	}
	store.Mirror("main", SyncOptions{}).take(t, delta)
	to.Kill()
	const name = "vaults/main/wal/wal-00000000"
	frames := regexp.MustCompile(`graven-wal 2 .*\n`).FindAllIndex(readAll(to, name), -1)
	if len(frames) < 4 {
		t.Fatalf("%d frames", len(frames))
	}
	for i, frame := range frames {
		disk, rotten := to.Clone(), readAll(to, name)
		rotten[frame[1]+9] ^= 1
		setFile(t, disk, name, rotten)
		if err := syncGoesOn(from.Clone(), ledgerOf(t, from), disk, 0, 0); err != nil {
			t.Errorf("frame %d: %v", i, err)
		}
	}
}
