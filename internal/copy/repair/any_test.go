package repair_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"graven/internal/engine/base"
	"graven/internal/engine/vaultdir"
	"graven/internal/maintenance/check"
	"graven/internal/storage/fsx"
	"graven/internal/testkit/tally"
	"graven/internal/testkit/vaulttest"
)

// TestRepairOfAnyDamage damages a file of the truth at random: bytes flip, go, or come in
// between. If a repair says that nothing is left to do, the vault opens, is whole, and can
// be written.
func TestRepairOfAnyDamage(t *testing.T) {
	tally.FromCI(t)
	cases := tally.RareCases(40, 150, 400, 10_000)
	closed := fsx.NewMem()
	s := vaulttest.BackedUpVault(t, closed)
	killed := closed.Clone() // the write-ahead log holds groups that log and blocks have too
	s.Group(vaulttest.Put("x", "the last"))
	unsettled := closed.Clone()
	s.Close()
	random := rand.New(rand.NewPCG(tally.Seed(3), 3))
	repaired := 0
	for n := range cases {
		sound := []*fsx.Mem{closed, killed, unsettled}[n%3]
		files := slices.Concat(vaulttest.FilesUnder(t, fsx.Under(sound, vaulttest.MainVault), "log"), vaulttest.FilesUnder(t, fsx.Under(sound, vaulttest.MainVault), "blocks"))
		files = slices.DeleteFunc(files, func(f string) bool {
			return f == "log/current" || len(vaulttest.ReadAll(sound, vaulttest.MainVault+"/"+f)) == 0
		})
		name := files[random.IntN(len(files))]
		disk := sound.Clone()
		what := fmt.Sprintf("case %d: %s, %s", n, name, anyDamage(t, disk, vaulttest.MainVault+"/"+name, random))
		r, err := repairWith(disk, sound, "")
		if err != nil || r.Failed() {
			t.Errorf("%s: %+v, %v", what, r, err)
			continue
		}
		repaired++
		if err := writableAgain(disk); err != nil {
			t.Errorf("%s: the repair found %+v, but %v", what, r.Files, err)
		}
	}
	if repaired < cases*9/10 {
		t.Errorf("only %d of %d were repaired", repaired, cases)
	}
}

// TestRepairOfAFalseGenesis changes what the first record says, and leaves a record of it:
// its commit does not bear it out, so it is not what the vault goes by.
func TestRepairOfAFalseGenesis(t *testing.T) {
	sound := fsx.NewMem()
	vaulttest.BackedUpVault(t, sound).Close()
	name := vaulttest.MainVault + "/" + vaultdir.LogName(0)
	line, rest, _ := strings.Cut(string(vaulttest.ReadAll(sound, name)), "\n")
	for _, field := range []string{"time", "vault", "name", "origin", "features", "block", "class", "authority", "policy"} {
		at := strings.Index(line, `"`+field+`":`) + len(field) + 3
		at += strings.IndexAny(line[at:], "0123456789abcdef")
		other := byte('1')
		if line[at] == other {
			other = '2'
		}
		disk := sound.Clone()
		vaulttest.RewriteFile(t, disk, name, []byte(line[:at]+string(other)+line[at+1:]+"\n"+rest))
		if r, err := repairWith(disk, sound, ""); err != nil || r.Failed() {
			t.Errorf("%s: %+v, %v", field, r, err)
			continue
		}
		if err := writableAgain(disk); err != nil {
			t.Errorf("%s: %v", field, err)
		}
		for file, b := range truths(t, sound) {
			if strings.HasSuffix(file, vaultdir.LogName(0)) && !strings.HasPrefix(string(vaulttest.ReadAll(disk, file)), b) {
				t.Errorf("%s: the repaired log is another", field)
			}
		}
	}
}

// TestRepairOfTheFirstCommit damages what speaks for the first record, and offers the copy of
// another vault: the record is still the vault's own.
func TestRepairOfTheFirstCommit(t *testing.T) {
	disk, other := fsx.NewMem(), fsx.NewMem()
	vaulttest.NewScript(t, disk, vaulttest.Small).Close()
	host := vaulttest.ScriptHost(other, 77)
	store, err := vaulttest.Create(context.Background(), host, base.CreateOptions{Genesis: vaulttest.Small}, vaulttest.ScriptOptions())
	if err != nil {
		t.Fatal(err)
	}
	s := &vaulttest.Script{T: t, Host: host, Store: store}
	s.Vault = s.Main()
	s.Group(vaulttest.Put("theirs", "1"))
	key := s.Vault.VKeys()[0]
	s.Close()
	name := vaulttest.MainVault + "/" + vaultdir.LogName(0)
	line, rest, _ := strings.Cut(string(vaulttest.ReadAll(disk, name)), "\n")
	vaulttest.RewriteFile(t, disk, name, []byte(line+"\n "+rest))
	before := truths(t, disk)
	for _, vkey := range []string{"", key} {
		if r, err := repairWith(disk, other, vkey); !errors.Is(err, base.ErrConflict) {
			t.Errorf("key %q: %+v, %v", vkey, r, err)
		}
		unchanged(t, "a repair from another vault", disk, before)
	}
}

// anyDamage damages a file and says how.
func anyDamage(t *testing.T, d fsx.Disk, name string, random *rand.Rand) string {
	t.Helper()
	b := slices.Clone(vaulttest.ReadAll(d, name))
	off := random.IntN(len(b))
	length := 1 + random.IntN(min(60, len(b)-off))
	how := ""
	switch random.IntN(5) {
	case 0:
		how, b[off] = "flipped", b[off]^1<<random.IntN(8)
	case 1:
		how, b = "removed", slices.Delete(b, off, off+length)
	case 2:
		how, b = "doubled", slices.Insert(b, off, slices.Clone(b[off:off+length])...)
	case 3:
		how, b = "inserted", slices.Insert(b, off, []byte(strings.Repeat("x", length))...)
	case 4:
		how = "zeroed"
		clear(b[off : off+length])
	}
	vaulttest.RewriteFile(t, d, name, b)
	return fmt.Sprintf("%d bytes %s at %d", length, how, off)
}

// writableAgain opens a vault, checks and writes it.
func writableAgain(d fsx.Disk) error {
	store, err := vaulttest.Open(context.Background(), vaulttest.ScriptHost(d, 11), vaulttest.ScriptOptions())
	if err != nil {
		return err
	}
	defer store.Close()
	v, err := store.Vault(context.Background(), "main")
	if err != nil {
		return err
	}
	if _, err := vaulttest.CommitGroup(v, vaulttest.Put("life", "goes on")); err != nil {
		return err
	}
	report, err := check.Run(context.Background(), store, "main", check.Options{})
	if err == nil && report.Damaged() {
		err = fmt.Errorf("check finds %v", report.Findings)
	}
	return err
}
