package backup_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"

	"graven/internal/copy/backup"
	"graven/internal/engine/base"
	"graven/internal/storage/fsx"
	"graven/internal/testkit/retentiontest"
	"graven/internal/testkit/tally"
	"graven/internal/testkit/vaulttest"
)

type runner func(context.Context, backup.Store, string, fsx.Disk, backup.Options) (*backup.Report, error)

var resuming runner = backup.RunResuming

func (run runner) must(s *vaulttest.Script, to fsx.Disk, o backup.Options) *backup.Report {
	s.T.Helper()
	r, err := run(context.Background(), s.Store, "main", to, o)
	if err != nil {
		s.T.Fatal(err)
	}
	return r
}

func TestCrashOfAResumedBackup(t *testing.T) {
	tally.FromCI(t)
	crashOfABackup(t, resuming)
}

// readLog counts the bytes that are read from the files of log and blocks.
type readLog struct {
	mu    sync.Mutex
	bytes map[string]int
}

func (r *readLog) watch(d fsx.Disk) fsx.Disk {
	return fsx.Fault(d, func(c fsx.Call) error {
		r.mu.Lock()
		defer r.mu.Unlock()
		if c.Op == "read" && r.bytes != nil && (strings.Contains(c.Name, "log/log-") || strings.Contains(c.Name, "blocks/")) {
			r.bytes[c.Name] += c.Len
		}
		return nil
	})
}

func (r *readLog) during(do func()) map[string]int {
	r.mu.Lock()
	r.bytes = map[string]int{}
	r.mu.Unlock()
	do()
	r.mu.Lock()
	defer r.mu.Unlock()
	return maps.Clone(r.bytes)
}

// sameAsAFirstBackup compares a backup with one that is made from nothing.
func sameAsAFirstBackup(t *testing.T, s *vaulttest.Script, got fsx.Disk) {
	t.Helper()
	first := fsx.NewMem()
	s.Backup(first, backup.Options{})
	files, want := retentiontest.Files(t, got), retentiontest.Files(t, first)
	delete(files, backup.ResumeFile)
	delete(want, backup.ResumeFile)
	for name := range files {
		if !bytes.Equal(files[name], want[name]) {
			t.Fatalf("%s differs from that of a first backup", name)
		}
	}
	if len(files) != len(want) {
		t.Fatalf("%d files, but a first backup has %d", len(files), len(want))
	}
}

func TestAResumedBackupEqualsAFirstOne(t *testing.T) {
	tally.FromCI(t)
	var reads readLog
	s, to, random := vaulttest.BackedUpVault(t, fsx.NewMem()), fsx.NewMem(), rand.New(rand.NewPCG(3, 8))
	resuming.must(s, to, backup.Options{})
	for round := range 40 {
		for i := range random.IntN(4) { // also none
			s.Group(vaulttest.Put(fmt.Sprint(round, "/", i), strings.Repeat(fmt.Sprint(round, i), 5)))
		}
		if round%10 == 9 {
			s.Grow(round)
		}
		if read := reads.during(func() { resuming.must(s, reads.watch(to), backup.Options{}) }); len(read) > 0 {
			t.Fatalf("round %d read from the earlier backup: %v", round, read)
		}
		sameAsAFirstBackup(t, s, to)
	}
	vaulttest.MustRestore(t, to)
}

func TestAResumedBackupReadsNoOldLogFile(t *testing.T) {
	var reads readLog
	s, to := vaulttest.NewScript(t, reads.watch(fsx.NewMem()), nil), fsx.NewMem()
	for i := range 40 { // more than a first backup verifies every time
		s.Group(vaulttest.Put(fmt.Sprint(i), strings.Repeat(fmt.Sprintf("%8d", i), 8<<10)))
	}
	s.Backup(to, backup.Options{})
	s.Group(vaulttest.Put("one", "more"))
	read := func(o backup.Options) (total int) {
		for _, n := range reads.during(func() { s.Backup(to, o) }) {
			total += n
		}
		return total
	}
	if resumed, verified := read(backup.Options{}), read(backup.Options{Verify: true}); verified-resumed < 40*64<<10 {
		t.Errorf("a backup read %d bytes of the vault, and one that verifies %d", resumed, verified)
	}
	sameAsAFirstBackup(t, s, to)
}

func TestWhatAResumedBackupRepairs(t *testing.T) {
	s, intact := vaulttest.BackedUpVault(t, fsx.NewMem()), fsx.NewMem()
	resuming.must(s, intact, backup.Options{})
	s.Group(vaulttest.Put("one", "more"))
	for name, text := range retentiontest.Files(t, intact) {
		if !strings.HasPrefix(name, "log/") && !strings.HasPrefix(name, "blocks/") && name != backup.ResumeFile {
			continue
		}
		flipped := bytes.Clone(text)
		flipped[len(text)/2] ^= 1
		for _, c := range []struct {
			left   []byte // nil if the file is lost
			verify bool
		}{{nil, false}, {text[:len(text)-1], false}, {flipped, name != backup.ResumeFile}} {
			to := intact.Clone()
			if c.left != nil {
				vaulttest.RewriteFile(t, to, name, c.left)
			} else if err := to.Remove(name); err != nil {
				t.Fatal(err)
			}
			notes := resuming.must(s, to, backup.Options{Verify: c.verify}).Notes
			if told := len(notes) == 1 && strings.HasPrefix(notes[0].Text, name+" was "); told == (name == backup.ResumeFile) {
				t.Errorf("%s with %d of %d bytes: the notes are %q", name, len(c.left), len(text), notes)
			}
			sameAsAFirstBackup(t, s, to)
		}
	}
}

func TestAResumedBackupRefusesAnotherHistory(t *testing.T) {
	disk, to := fsx.NewMem(), fsx.NewMem()
	s := vaulttest.BackedUpVault(t, disk)
	s.Close()
	fork := disk.Clone()
	s.Reopen()
	s.Group(vaulttest.Put("history", "one"))
	resuming.must(s, to, backup.Options{})
	before := retentiontest.Files(t, to)

	store, err := vaulttest.Open(context.Background(), vaulttest.ScriptHost(fork, 2), vaulttest.ScriptOptions())
	if err != nil {
		t.Fatal(err)
	}
	defer store.Close()
	other := &vaulttest.Script{T: t, Store: store}
	other.Vault = other.Main()
	other.Group(vaulttest.Put("history", "two"))
	other.Grow(2)
	if _, err := resuming(context.Background(), store, "main", to, backup.Options{}); !errors.Is(err, base.ErrConflict) {
		t.Errorf("a backup of another history: %v", err)
	}
	if !maps.EqualFunc(before, retentiontest.Files(t, to), bytes.Equal) {
		t.Error("the earlier backup was changed")
	}
}

func TestVerifyWithoutAnEarlierBackup(t *testing.T) {
	s, to := vaulttest.BackedUpVault(t, fsx.NewMem()), fsx.NewMem()
	if notes := resuming.must(s, to, backup.Options{Verify: true}).Notes; len(notes) != 1 || !strings.Contains(notes[0].Text, "none to verify") {
		t.Errorf("a first backup has the notes %q", notes)
	}
	if notes := resuming.must(s, to, backup.Options{Verify: true}).Notes; len(notes) > 0 {
		t.Errorf("an intact backup has the notes %q", notes)
	}
}
