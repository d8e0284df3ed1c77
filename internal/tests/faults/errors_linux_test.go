package faults

import (
	"errors"
	"math/rand/v2"
	"os"
	"syscall"
	"testing"
	"time"

	"graven/internal/engine/base"
	"graven/internal/testkit/tally"
)

// TestDiskErrors lets one write or flush of a disk fail, or all from there on, below a real
// ext4. The kernel tells of it at most once, to whoever syncs next, or it goes read-only.
// The store must stop with an error that says why, or when the disk is full, and after a
// power cut all that it has acknowledged must be there.
func TestDiskErrors(t *testing.T) {
	tally.FromCI(t)
	if os.Getenv(lifeEnv) != "" {
		err := writeOn(mounted(t))
		for _, why := range []error{syscall.EIO, syscall.EROFS, base.ErrFull} {
			if errors.Is(err, why) {
				os.Exit(0)
			}
		}
		t.Fatal(err)
	}
	r := rand.New(rand.NewPCG(tally.Seed(5), 5))
	lives, receipts := tally.RareCases(2, 6, 12, 100), 0
	for n := range lives {
		d := emptyDisk(t, tally.FailedCalls, lives)
		at, dead := 1+r.IntN(2000), n%2 == 1
		d.sound, d.dead = at, dead
		notes, ended, kill := lifeOn(t, d)
		select {
		case <-ended:
		case <-time.After(2 * time.Minute):
			kill()
			t.Fatal("the process stands still")
		}
		d.mu.Lock()
		m := d.take(notes)
		d.mu.Unlock()
		c, err := m.cut(r)
		if err == nil {
			err = c.intact()
		}
		if err != nil {
			t.Fatalf("operation %d of the disk fails, all from there on: %v; %d receipts: %v", at, dead, len(c.receipts), err)
		}
		receipts += len(c.receipts)
	}
	if receipts == 0 {
		t.Error("no receipts")
	}
	tally.Add(t, tally.FailedCalls, lives)
}
