package faults

import (
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"graven/internal/testkit/tally"
)

// TestPowerCuts lets several goroutines of a process commit to a store on a real ext4, and
// again and again takes the disk as a power cut at that moment would leave it, while they
// go on. Each is mounted, which replays the journal, and must hold what the clients had
// been told until then. The next life begins on one of them, so that cuts also meet a
// recovery.
func TestPowerCuts(t *testing.T) {
	tally.FromCI(t)
	if os.Getenv(lifeEnv) != "" {
		dir := mounted(t)
		endSuddenly()
		t.Fatal(writeOn(dir))
	}
	const lives, cutsOfALife = 4, 5 // of one disk
	r := rand.New(rand.NewPCG(tally.Seed(3), 3))
	cuts, receipts, writes := 0, 0, 0
	for want := tally.RareCases(2, 12, 20, 200); cuts < want; {
		d := emptyDisk(t, tally.PowerCuts, want)
		var before []receipt
		for n := 0; n < lives && cuts < want; n++ {
			list := cutPower(t, r, d, before, min(cutsOfALife, want-cuts))
			next := list[r.IntN(len(list))]
			var err error
			if d, err = diskOf(next.image); err != nil {
				t.Fatal(err)
			}
			before = next.receipts
			for _, c := range list {
				if err := c.intact(); err != nil {
					t.Fatalf("cut %d, with %d receipts and %d writes in the cache: %v", cuts, len(c.receipts), c.writes, err)
				}
				cuts++
				receipts += len(c.receipts)
				writes += c.writes
			}
		}
	}
	if cuts > cutsOfALife && (receipts < cuts || writes < cuts) { // the first cuts come before the first commit
		t.Errorf("%d cuts, but only %d receipts, and %d writes that could be lost", cuts, receipts, writes)
	}
	tally.Add(t, tally.PowerCuts, cuts)
}

// mounted mounts the disk that this process has inherited and returns the store's folder.
func mounted(t *testing.T) string {
	const root = 100 // stays open when the process begins again
	if _, err := os.Stat(fdPath(root)); err != nil {
		image, err := os.OpenFile(fdPath(3), os.O_RDWR, 0)
		if err != nil {
			t.Fatal(err)
		}
		dir, err := mountExt4(image)
		if err != nil {
			t.Fatal(err)
		}
		if err := unix.Dup3(int(dir.Fd()), root, 0); err != nil {
			t.Fatal(err)
		}
	}
	return filepath.Join(fdPath(root), "store")
}

// endSuddenly lets this process die before long, wherever it is, and begin again: then the
// store is recovered from what the kernel has in memory, of which the disk may have nothing.
func endSuddenly() {
	time.AfterFunc(time.Duration(100+rand.IntN(900))*time.Millisecond, func() {
		panic(syscall.Exec("/proc/self/exe", os.Args, os.Environ()))
	})
}

// TestDiskThatLies shows that these power cuts can find a loss. A disk that says that it
// has flushed and has not must lose what was acknowledged.
func TestDiskThatLies(t *testing.T) {
	tally.FromCI(t)
	if os.Getenv(lifeEnv) != "" {
		t.Fatal(writeOn(mounted(t)))
	}
	d := emptyDisk(t, tally.PowerCuts, 0)
	d.lies = true
	for _, c := range cutPower(t, rand.New(rand.NewPCG(1, 1)), d, nil, 6) {
		if err := c.intact(); errors.Is(err, errLost) {
			t.Logf("of %d receipts: %v", len(c.receipts), err)
			return
		}
	}
	t.Error("nothing that was acknowledged was lost")
}

// emptyDisk returns a disk with an empty ext4, or skips the test, which was to try so many
// cases of a kind.
func emptyDisk(t *testing.T, kind tally.Kind, cases int) *disk {
	t.Helper()
	d, err := newDisk()
	for _, missing := range []error{fs.ErrPermission, fs.ErrNotExist, exec.ErrNotFound, errors.ErrUnsupported, syscall.ENODEV, syscall.ENXIO} {
		if errors.Is(err, missing) {
			tally.Skip(t, kind, cases, "a disk of our own needs root, FUSE, loop devices and mkfs.ext4: "+err.Error())
		}
	}
	if err != nil {
		t.Fatal(err)
	}
	return d
}

// powerCut is a disk after a power cut.
type powerCut struct {
	image    *os.File
	receipts []receipt // what clients had been told before
	writes   int       // how many were in the disk's cache
}

// cutPower lets a process commit on a disk and cuts the power n times. Of what was on the
// disk before there are receipts.
func cutPower(t *testing.T, r *rand.Rand, d *disk, before []receipt, n int) (cuts []powerCut) {
	t.Helper()
	notes, ended, kill := lifeOn(t, d)
	defer kill()
	for len(cuts) < n {
		select {
		case m := <-d.moment(r.IntN(500), notes):
			c, err := m.cut(r)
			if err != nil {
				t.Fatal(err)
			}
			c.receipts = append(c.receipts, before...)
			cuts = append(cuts, c)
		case <-ended:
			text, err := os.ReadFile(notes)
			t.Fatalf("the process ended: %s, %v", text, err)
		case <-time.After(time.Minute):
			t.Fatal("the process stands still")
		}
	}
	return cuts
}

// lifeOn starts a process that works on a disk, and notes in a file what it was told.
func lifeOn(t *testing.T, d *disk) (notes string, ended <-chan struct{}, kill func()) {
	t.Helper()
	image, err := d.serve()
	if err != nil {
		t.Fatal(err)
	}
	defer image.Close() // then the file systems end with the process
	file, err := os.Create(filepath.Join(t.TempDir(), "notes"))
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	cmd := life(t, "on the disk")
	cmd.ExtraFiles = []*os.File{image}
	cmd.Stdout = file
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	over := make(chan struct{})
	go func() {
		_ = cmd.Wait() // it was killed, or has noted why it ended
		close(over)
	}()
	return file.Name(), over, func() {
		_ = cmd.Process.Kill()
		<-over
	}
}

// cut cuts the power.
func (m *moment) cut(r *rand.Rand) (c powerCut, err error) {
	if m.err != nil {
		return c, m.err
	}
	c.writes = len(m.cache)
	if c.receipts, err = told(string(m.told)); err != nil {
		return c, err
	}
	c.image, err = m.after(r)
	return c, err
}

// intact mounts the disk and holds the store on it against the receipts.
func (c *powerCut) intact() error {
	defer c.image.Close()
	root, err := mountExt4(c.image)
	if err != nil {
		return fmt.Errorf("after the cut: %w", err)
	}
	defer root.Close()
	return intact(filepath.Join(fdPath(root.Fd()), "store"), c.receipts)
}
