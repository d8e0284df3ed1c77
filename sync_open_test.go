package graven

import (
	"errors"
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

// TestOpenMirrorWithRottenPages: a mirror that stays open is not held up for good by what is derived.
func TestOpenMirrorWithRottenPages(t *testing.T) {
	from, to := fsx.NewMem(), fsx.NewMem()
	s := newScript(t, from, small)
	s.group(wide("w", 900))
	s.group(put("a", "b"))
	s.settle()
	mustSync(t, from, to)
	for _, name := range filesBelow(t, to, "vaults/main/state") {
		rotten := readAll(to, name)
		rotten[len(rotten)/3] ^= 1
		setFile(t, to, name, rotten)
	}
	s.group(wide("w", 900))
	m := mirrorOn(t, to)
	if _, err := Sync(t.Context(), s.vault, m); !errors.Is(err, ErrDerived) {
		t.Fatalf("the first sync: %v", err)
	}
	if _, err := Sync(t.Context(), s.vault, m); err != nil {
		t.Fatalf("the second: %v", err)
	}
}
