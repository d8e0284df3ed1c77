package vault_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"graven/internal/engine/vault"
	"graven/internal/format/merkle"
	"graven/internal/format/proof"
	"graven/internal/format/record"
	"graven/internal/storage/fsx"
	"graven/internal/testkit/tally"
	"graven/internal/testkit/vaulttest"
)

// toldOnce is a disk that tells of lost log lines as Linux does: one sync of the file, and no
// other.
type toldOnce struct {
	fsx.Disk
	during func()        // beside the next sync of a log file
	gone   chan struct{} // closed when during has ended
	next   chan error    // what the next sync is told
}

type toldFile struct {
	fsx.File
	d *toldOnce
}

func (d *toldOnce) Open(name string, mode fsx.Mode) (fsx.File, error) {
	f, err := d.Disk.Open(name, mode)
	if err != nil || mode == fsx.Read || !strings.Contains(name, "/log/log-") {
		return f, err
	}
	return toldFile{f, d}, nil
}

func (f toldFile) Sync() error {
	var mine error
	if during := f.d.during; during != nil {
		f.d.during = nil
		select {
		case mine = <-f.d.next: // this sync is told, those beside it are not
			f.File.(fsx.SyncFailer).FailSync("")
		default:
		}
		go func() { during(); close(f.d.gone) }()
		select {
		case <-f.d.gone:
		case <-time.After(300 * time.Millisecond): // they wait for this sync
		}
	}
	if mine != nil {
		return mine
	}
	select {
	case err := <-f.d.next:
		f.File.(fsx.SyncFailer).FailSync("")
		return err
	default:
		return f.File.Sync()
	}
}

// TestFailedSyncBesideAnother lets settle sync a log file, and beside it a commit end that file,
// which syncs it too. One of the two is told that lines are lost: nothing may be published on
// them, nor the write-ahead log forget them, nor a next file begin.
func TestFailedSyncBesideAnother(t *testing.T) {
	tally.FromCI(t)
	for name, settleIsTold := range map[string]bool{"the commit is told": false, "settle is told": true} {
		t.Run(name, func(t *testing.T) {
			mem := fsx.NewMem()
			mem.Record()
			d := &toldOnce{Disk: mem, gone: make(chan struct{}), next: make(chan error, 1)}
			s := vaulttest.NewScript(t, d, func(g *record.Genesis) { g.FileRecords = 24 })
			mem.Mark(vaulttest.Created{})
			s.Settle()
			commit := func(tx *vault.Tx) error {
				rs, err := vaulttest.CommitGroup(s.Vault, tx)
				if err != nil {
					return err
				}
				line, err := s.Vault.View().Record(rs[0].Seq)
				mem.Mark(vaulttest.Acknowledged{Seq: rs[0].Seq, Leaf: merkle.LeafHash(line), Head: proof.Checkpoint{Origin: s.Vault.Origin(), Size: rs[0].Size, Root: rs[0].Root}})
				return err
			}
			for i := range 8 {
				if err := commit(vaulttest.Put(fmt.Sprint("a", i), strings.Repeat("x", 900))); err != nil {
					t.Fatal(err)
				}
			}
			if settleIsTold {
				d.next <- fsx.ErrIO
			}
			d.during = func() {
				if !settleIsTold {
					d.next <- fsx.ErrNoSpace
				}
				for i := range 6 { // the fourth begins the next file
					if err := commit(vaulttest.Put("b", fmt.Sprint(i))); err != nil {
						t.Logf("commit %d beside the sync: %v", i, err)
						return
					}
				}
			}
			t.Logf("settle: %v", s.Vault.Publisher().Settle())
			<-d.gone
			for i := range 6 { // as ErrFull tells callers to
				_ = commit(vaulttest.Put("c", strings.Repeat("y", 3000*(i+1))))
			}
			states := 0
			for state := range mem.CrashStates(fsx.CrashOptions{MaxPerPrefix: tally.RareCases(2, 6, 12, 24), Seed: tally.Seed(1)}) {
				if err := vaulttest.Examine(state, false); err != nil {
					t.Fatal(err)
				}
				states++
			}
			if states < 80 {
				t.Errorf("%d crash states", states)
			}
			tally.Add(t, tally.CrashStates, states)
		})
	}
}

// busyDisk lets something happen between a sync of a file and its return: what is written
// then is not durable by it.
type busyDisk struct {
	fsx.Disk
	part   string // of the names that it is about
	during func() // once
}

type busyFile struct {
	fsx.File
	d *busyDisk
}

func (d *busyDisk) Open(name string, mode fsx.Mode) (fsx.File, error) {
	f, err := d.Disk.Open(name, mode)
	if err != nil || mode == fsx.Read || !strings.Contains(name, d.part) {
		return f, err
	}
	return busyFile{f, d}, nil
}

func (f busyFile) Sync() error {
	err := f.File.Sync()
	if during := f.d.during; during != nil {
		f.d.during = nil
		during()
	}
	return err
}

// TestWrittenDuringSync: of what is written beside a sync of the log, or of a block, nobody
// knows whether that sync covers it. The next one has to, before the write-ahead log forgets it.
func TestWrittenDuringSync(t *testing.T) {
	tally.FromCI(t)
	for _, part := range []string{"/log/log-", "/blocks/open/"} {
		mem := fsx.NewMem()
		mem.Record()
		disk := &busyDisk{Disk: mem, part: part}
		s := vaulttest.NewScript(t, disk, nil)
		mem.Mark(vaulttest.Created{})
		commit := func(key string) {
			r := s.Group(vaulttest.Put(key, strings.Repeat(key, 100)))[0]
			line, err := s.Vault.View().Record(r.Seq)
			if err != nil {
				t.Fatal(err)
			}
			mem.Mark(vaulttest.Acknowledged{Seq: r.Seq, Leaf: merkle.LeafHash(line), Head: proof.Checkpoint{Origin: s.Vault.Origin(), Size: r.Size, Root: r.Root}})
		}
		commit("before")
		disk.during = func() { commit("beside") }
		s.Settle()
		if disk.during != nil {
			t.Fatalf("nothing below %s was synced", part)
		}
		s.Settle()
		s.Close()
		vaulttest.EachCut(t, mem.CrashStates(fsx.CrashOptions{MaxPerPrefix: 8, Seed: 1}), func(state *fsx.CrashState, _ int) error {
			return vaulttest.Examine(state, false)
		})
	}
}
