package vault_test

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"strings"
	"testing"

	"graven/internal/copy/backup"
	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/engine/vaultdir"
	"graven/internal/format/notice"
	"graven/internal/format/proof"
	"graven/internal/format/record"
	"graven/internal/storage/fsx"
	"graven/internal/testkit/vaulttest"
)

// lostWAL is a vault that was killed with groups that only the write-ahead log holds
// for sure, and whose write-ahead log is gone.
func lostWAL(t *testing.T) (mem *fsx.Mem, published uint64) {
	mem = fsx.NewMem()
	s := vaulttest.BackedUpVault(t, mem)
	if err := s.Vault.Publisher().Settle(); err != nil {
		t.Fatal(err)
	}
	published = s.Vault.View().Size()
	s.Group(vaulttest.Put("written", "behind the checkpoint"))
	mem.Kill()
	for _, name := range vaulttest.FilesUnder(t, mem, "vaults/main/wal") {
		if err := mem.Remove(name); err != nil {
			t.Fatal(err)
		}
	}
	return mem, published
}

func adoptIn(d fsx.Disk, o vault.AdoptOptions) (*vault.AdoptReport, error) {
	store, err := vaulttest.Open(context.Background(), vaulttest.ScriptHost(d, 7), vaulttest.ScriptOptions())
	if err != nil {
		return nil, err
	}
	r, err := store.Adopt(context.Background(), "main", o)
	return r, errors.Join(err, store.Close())
}

// TestAdoptWithoutWAL: what log and blocks hold whole is taken up again in a new
// epoch; what stands behind that is kept.
func TestAdoptWithoutWAL(t *testing.T) {
	for _, how := range []string{"whole", "torn"} {
		mem, published := lostWAL(t)
		if how == "torn" { // the end of the newest line never reached the disk
			files := vaulttest.FilesUnder(t, mem, "vaults/main/log")
			last := files[len(files)-1]
			if strings.HasSuffix(last, "current") {
				last = files[len(files)-2]
			}
			f, err := mem.Open(last, fsx.ReadWrite)
			if err != nil {
				t.Fatal(err)
			}
			text := strings.TrimRight(string(vaulttest.ReadAll(mem, last)), "\x00")
			if err := errors.Join(f.Truncate(int64(len(text))-20), f.Close()); err != nil {
				t.Fatal(err)
			}
		}
		s := &vaulttest.Script{T: t, Host: vaulttest.ScriptHost(mem, 5)}
		s.Reopen()
		if st := s.Vault.Status(); st.Writable || !strings.Contains(st.Why.Text, "adopt") {
			t.Fatalf("%s: %+v", how, st)
		}
		s.Close()
		r, err := adoptIn(mem, vault.AdoptOptions{NothingNewer: true})
		if err != nil {
			t.Fatalf("%s: %v", how, err)
		}
		if r.Epoch != 1 || r.Size != r.From+1 || how == "torn" && r.From != published {
			t.Errorf("%s: adopted %+v, published was %d", how, r, published)
		}
		s.Reopen()
		s.Group(vaulttest.Put("life", "goes on"))
		s.Close()
		if rep := vaulttest.CheckAll(t, mem, false); len(rep.Findings) > 0 {
			t.Errorf("%s: check finds %v", how, rep.Findings)
		}
		if kept, _ := mem.ReadDir("vaults/main/meta/host/cut"); how == "torn" && len(kept) == 0 {
			t.Error("the end of the log is not kept")
		}
	}
}

// TestAdoptionKeepsAllBehind: whatever stands behind the last whole commit is set aside to
// its last byte before it is cut.
func TestAdoptionKeepsAllBehind(t *testing.T) {
	mem, _ := lostWAL(t)
	name := vaulttest.LastLog(t, mem)
	whole := len(vaulttest.ReadAll(mem, vaulttest.MainVault+"/"+name))
	behind := bytes.Repeat([]byte("what a lost group left"), 1<<20)
	vaulttest.Extend(t, mem, name, behind)
	r, err := adoptIn(mem, vault.AdoptOptions{NothingNewer: true})
	if err != nil {
		t.Fatal(err)
	}
	kept := "meta/host/cut/log-" + record.IDOf(behind).Hex()[:16]
	if !bytes.Equal(vaulttest.ReadAll(mem, vaulttest.MainVault+"/"+kept), behind) || len(vaulttest.ReadAll(mem, vaulttest.MainVault+"/"+name)) < whole {
		t.Errorf("%s does not hold the %d bytes", kept, len(behind))
	}
	if !slices.ContainsFunc(notice.Texts(r.Notes), func(n string) bool { return strings.Contains(n, kept) }) {
		t.Errorf("it says %q", r.Notes)
	}
}

// TestCrashOfAnAdoptionWithoutWAL: it can be made again, and makes one epoch.
func TestCrashOfAnAdoptionWithoutWAL(t *testing.T) {
	mem, _ := lostWAL(t)
	mem.Record()
	first, err := adoptIn(mem, vault.AdoptOptions{NothingNewer: true})
	if err != nil {
		t.Fatal(err)
	}
	mem.Mark(vaulttest.AdoptDone{})
	vaulttest.EachCrash(t, mem, 8, func(state *fsx.CrashState, _ int) error {
		d, events := state.Disk, state.Events
		r, err := adoptIn(d, vault.AdoptOptions{NothingNewer: true})
		if errors.Is(err, vault.ErrNoAdoption) { // it was over
			err = nil
		} else if err == nil && (r.Epoch != 1 || r.Size != first.Size) {
			t.Errorf("adopted again as %+v, first as %+v", r, first)
		} else if err == nil && len(events) > 0 {
			t.Error("an adoption that had ended was made again")
		}
		if err != nil {
			return err
		}
		s := &vaulttest.Script{T: t, Host: vaulttest.ScriptHost(d, 8)}
		s.Reopen()
		defer s.Close()
		if st := s.Vault.Status(); !st.Writable || st.Epoch != 1 {
			t.Errorf("after it: %+v", st)
		}
		return nil
	})
}

// TestAdoptionNeedsGround: a checkpoint beyond the vault, one of another history, no
// word at all, a garbled mark.
func TestAdoptionNeedsGround(t *testing.T) {
	target := fsx.NewMem()
	s := vaulttest.BackedUpVault(t, fsx.NewMem())
	s.Backup(target, backup.Options{WithKeys: true})
	s.Group(vaulttest.Put("behind", "the backup"))
	beyond := s.Vault.View().Note()
	s.Close()
	disk, err := vaulttest.Restored(backup.In(target), false)
	if err != nil {
		t.Fatal(err)
	}
	// Another who restores goes another way.
	fork := disk.Clone()
	if _, err := adoptIn(fork, vault.AdoptOptions{NothingNewer: true}); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		o    vault.AdoptOptions
		want error
	}{
		{vault.AdoptOptions{Newest: beyond}, base.ErrLost},
		{vault.AdoptOptions{Newest: vaulttest.ReadAll(fork, "vaults/main/checkpoint")}, base.ErrLost},
		{vault.AdoptOptions{Newest: []byte("x")}, proof.ErrFormat},
		{vault.AdoptOptions{}, base.ErrInvalid},
		{vault.AdoptOptions{Newest: beyond, NothingNewer: true}, base.ErrInvalid},
		{vault.AdoptOptions{NothingNewer: true, Keys: []string{"PRIVATE+KEY+x"}}, base.ErrInvalid},
	} {
		if _, err := adoptIn(disk, c.o); !errors.Is(err, c.want) {
			t.Errorf("%v, wanted %v", err, c.want)
		}
	}
	// The fork has gone on; the newest of the other history is of a size that it has.
	f := &vaulttest.Script{T: t, Host: vaulttest.ScriptHost(fork, 6)}
	f.Reopen()
	f.Group(vaulttest.Put("x", "y"))
	f.Close()
	if err := fsx.NewDir(fsx.Under(fork, "vaults/main"), fsx.RestoreRules()).PublishBytes(vaultdir.RestoredFile, []byte("garbled")); err != nil {
		t.Fatal(err)
	}
	if _, err := adoptIn(fork, vault.AdoptOptions{Newest: beyond}); !errors.Is(err, base.ErrDamaged) || !strings.Contains(err.Error(), "two signed histories") {
		t.Errorf("another history: %v", err)
	}
	if r, err := adoptIn(fork, vault.AdoptOptions{NothingNewer: true}); err != nil || r.Epoch != 2 {
		t.Errorf("a garbled mark: %+v %v", r, err)
	}
	if r, err := adoptIn(disk, vault.AdoptOptions{NothingNewer: true}); err != nil || r.Epoch != 1 {
		t.Errorf("refusals changed something: %+v %v", r, err)
	}
}

// TestAdoptOfARottenMark: a mark with another number in it is no adoption that was cut off.
func TestAdoptOfARottenMark(t *testing.T) {
	mem, target := fsx.NewMem(), fsx.NewMem()
	s := vaulttest.BackedUpVault(t, mem)
	size := s.Backup(target, backup.Options{WithKeys: true}).Size
	s.Close()
	sound := vaulttest.MustRestore(t, target)
	for _, says := range []uint64{0, 1, 2, 4, size / 2, size - 1} {
		disk := sound.Clone()
		vaulttest.RewriteFile(t, disk, "vaults/main/"+vaultdir.RestoredFile, vaultdir.RestoredMark(says))
		r, err := adoptIn(disk, vault.AdoptOptions{NothingNewer: true})
		if err != nil || r.Epoch != 1 || r.Size != size+1 || r.From != size || len(r.Notes) == 0 {
			t.Errorf("the mark says %d: %+v %v", says, r, err)
		}
	}
	disk := sound.Clone()
	vaulttest.RewriteFile(t, disk, "vaults/main/"+vaultdir.RestoredFile, vaultdir.RestoredMark(size+1))
	if _, err := adoptIn(disk, vault.AdoptOptions{NothingNewer: true}); !errors.Is(err, base.ErrDamaged) {
		t.Error(err)
	}
}
