package host_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"

	"graven/internal/engine/base"
	"graven/internal/envelope/image"
	"graven/internal/envelope/port"
	"graven/internal/storage/fsx"
	"graven/internal/storage/fsx/osfs"
	"graven/internal/testkit/simdevice"
	"graven/internal/testkit/tally"
	"graven/internal/testkit/vaulttest"
)

func TestSameBytesAsNative(t *testing.T) {
	native := fsx.NewMem()
	create(t, native)
	hosted := native.Clone()
	keys, err := newSigner(native)
	must(t, err)
	play := func(s *vaulttest.Script) {
		story(t, s.Vault, func(vaulttest.Acknowledged) {})
		for i := range 110 { // enough records for a tile
			s.Group(vaulttest.Put("n", fmt.Sprint(i)))
		}
	}
	s := &vaulttest.Script{T: t, Host: vaulttest.ScriptHost(native, 2)}
	s.Reopen()
	play(s)
	s.Close()
	g, err := startGuest(hosted, keys, vaulttest.ScriptHost(nil, 2), vaulttest.ScriptOptions(), nil)
	must(t, err)
	play(&vaulttest.Script{T: t, Vault: g.vault})
	must(t, g.close())

	want, got := vaulttest.ContentOf(t, native), vaulttest.ContentOf(t, hosted)
	if len(got) != len(want) || len(vaulttest.Walk(t, hosted, mainVault+"tile")) == 0 {
		t.Fatalf("files %v, want %v and a tile", slices.Sorted(maps.Keys(got)), slices.Sorted(maps.Keys(want)))
	}
	for name := range want {
		if got[name] != want[name] {
			t.Errorf("%s differs", name)
		}
	}
}

func TestConcurrentWritersOnAFolder(t *testing.T) {
	disk, err := osfs.Open(t.TempDir())
	must(t, err)
	defer disk.Close()
	create(t, disk)
	keys, err := newSigner(disk)
	must(t, err)
	g, err := startGuest(disk, keys, vaulttest.LiveHost(nil, 2), base.Options{}, nil)
	must(t, err)
	var writers sync.WaitGroup
	for w := range 4 {
		writers.Go(func() {
			for i := range 8 {
				_, err := g.vault.Commit(context.Background(), vaulttest.Put(fmt.Sprint(w), fmt.Sprintf("%50d %d", w, i)))
				if err == nil && w == 0 && i%4 == 3 {
					_, err = g.vault.Snapshot(context.Background())
				}
				if err != nil {
					t.Error(err)
				}
			}
		})
	}
	writers.Wait()
	must(t, g.close())
	if report := vaulttest.CheckAll(t, disk, true); len(report.Findings) > 0 {
		t.Errorf("check finds %v", report.Findings)
	}
}

// recoverGuest starts a guest on what a power cut has left. It must have all that was
// acknowledged, take a commit, and be refused nothing.
func recoverGuest(disk fsx.Disk, keys *signer, acknowledged []any) error {
	g, err := startGuest(disk, keys, vaulttest.ScriptHost(nil, 3), vaulttest.ScriptOptions(), nil)
	if err != nil {
		return err
	}
	if err := vaulttest.Remembers(g.vault, acknowledged); err != nil {
		return err
	}
	_, err = vaulttest.CommitGroup(g.vault, vaulttest.Put("after", "the cut"))
	return errors.Join(err, g.close())
}

// quickSigner leaves out the cosigner, whose signatures would take most of a sweep's time.
func quickSigner(t testing.TB, disk fsx.Disk) *signer {
	keys, err := newSigner(disk)
	must(t, err)
	keys.cosigner = nil
	return keys
}

func TestPowerCutsOnAFolder(t *testing.T) {
	tally.FromCI(t)
	mem := fsx.NewMem()
	create(t, mem)
	keys := quickSigner(t, mem)
	mem.Record()
	g, err := startGuest(mem, keys, vaulttest.ScriptHost(nil, 2), vaulttest.ScriptOptions(), nil)
	must(t, err)
	story(t, g.vault, func(a vaulttest.Acknowledged) { mem.Mark(a) })
	must(t, g.close())
	states := mem.CrashStates(fsx.CrashOptions{MaxPerPrefix: tally.Cases(2, 2, 64), Seed: tally.Seed(40)})
	cuts := vaulttest.EachCut(t, vaulttest.Some(tally.Cases(17, 1, 1), states, nil), func(state *fsx.CrashState, _ int) error {
		return recoverGuest(state.Disk, keys, state.Events)
	})
	if cuts < 20 {
		t.Errorf("only %d cuts", cuts)
	}
}

func TestPowerCutsOnAnImage(t *testing.T) {
	tally.FromCI(t)
	device := simdevice.New(64 << 20)
	must(t, image.Format(device, true))
	disk, err := image.Open(device, image.Options{})
	must(t, err)
	create(t, disk)
	keys := quickSigner(t, disk)
	var acknowledged []any
	cuts := 0
	cut := func(seed uint64) {
		after, err := image.Open(device.Cut(seed), image.Options{})
		if err == nil {
			err = recoverGuest(after, keys, acknowledged)
		}
		if cuts++; err != nil {
			t.Fatalf("cut %d, seed %d: %v", cuts, seed, err)
		}
	}
	// A message that reaches the device is followed by a cut. After any other the device is as before.
	written, messages := false, 0
	device.Watch(func(simdevice.Op) error { written = true; return nil })
	g, err := startGuest(disk, keys, vaulttest.ScriptHost(nil, 2), vaulttest.ScriptOptions(), func(port.Op) {
		if !written {
			return
		}
		written = false
		if messages++; messages%tally.Cases(17, 1, 1) == 0 {
			for i := range tally.Cases(1, 1, 16) {
				cut(uint64(messages*16 + i))
			}
		}
	})
	must(t, err)
	story(t, g.vault, func(a vaulttest.Acknowledged) {
		if acknowledged = append(acknowledged, a); len(acknowledged)%tally.Cases(5, 1, 1) == 0 {
			cut(simdevice.LoseAll)
		}
	})
	must(t, errors.Join(g.close(), disk.Close()))
	if cuts < 15 {
		t.Errorf("only %d cuts", cuts)
	}
	tally.Add(t, tally.CrashStates, cuts)
}

// A full disk refuses a commit, and the guest continues once there is space again.
func TestFullDisk(t *testing.T) {
	mem := fsx.NewMem()
	create(t, mem)
	full := false
	disk := fsx.Fault(mem, func(c fsx.Call) error {
		if full && c.Op == "reserve" {
			return fsx.ErrNoSpace
		}
		return nil
	})
	g, err := startGuest(disk, quickSigner(t, mem), vaulttest.ScriptHost(nil, 2), vaulttest.ScriptOptions(), nil)
	must(t, err)
	full = true
	if _, err := vaulttest.CommitGroup(g.vault, vaulttest.Put("a", strings.Repeat("x", 50))); !errors.Is(err, base.ErrFull) {
		t.Fatalf("commit on a full disk: %v", err)
	}
	full = false
	_, err = vaulttest.CommitGroup(g.vault, vaulttest.Put("a", "fits"))
	must(t, errors.Join(err, g.close()))
}
