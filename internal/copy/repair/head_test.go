package repair_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"graven/internal/copy/repair"
	"graven/internal/engine/base"
	"graven/internal/engine/vaultdir"
	"graven/internal/format/proof"
	"graven/internal/format/record"
	"graven/internal/storage/fsx"
	"graven/internal/testkit/vaulttest"
)

// goOn opens the vault on a disk, lets it go on, and closes it.
func goOn(t testing.TB, d fsx.Disk, seed byte, how func(*vaulttest.Script)) {
	t.Helper()
	s := &vaulttest.Script{T: t, Host: vaulttest.ScriptHost(d, seed)}
	s.Reopen()
	how(s)
	s.Close()
}

// forked is a vault, and a copy that went its own way behind a common part, under the
// same key.
func forked(t testing.TB, mine, theirs func(*vaulttest.Script)) (own, copied *fsx.Mem) {
	t.Helper()
	return forkedIn(t, 50, mine, theirs)
}

// forkedIn is forked with log files of so many records.
func forkedIn(t testing.TB, fileRecords uint64, mine, theirs func(*vaulttest.Script)) (own, copied *fsx.Mem) {
	t.Helper()
	own = fsx.NewMem()
	s := vaulttest.NewScript(t, own, func(g *record.Genesis) { vaulttest.Small(g); g.BlockBytes, g.FileRecords = 3700, fileRecords })
	s.Grow(1)
	s.Close()
	copied = own.Clone()
	goOn(t, own, 9, mine)
	goOn(t, copied, 8, theirs)
	return own, copied
}

func puts(keys ...string) func(*vaulttest.Script) {
	return func(s *vaulttest.Script) {
		for _, k := range keys {
			s.Group(vaulttest.Put(k, "the value of "+k))
		}
	}
}

// signAsAStranger signs the checkpoint of a vault with a stranger's key, and puts that beside it.
func signAsAStranger(t *testing.T, d fsx.Disk) {
	t.Helper()
	text, _, _ := strings.Cut(string(vaulttest.ReadAll(d, vaulttest.MainVault+"/checkpoint")), "\n\n")
	head, err := proof.ParseCheckpointText([]byte(text + "\n"))
	if err != nil {
		t.Fatal(err)
	}
	keys, err := proof.GenerateKeys(head.Origin, rand.NewChaCha8([32]byte{66}))
	if err != nil {
		t.Fatal(err)
	}
	signer, err := proof.NewSigner(keys.Log.SKey)
	if err != nil {
		t.Fatal(err)
	}
	note, err := signer.SignCheckpoint(head)
	if err != nil {
		t.Fatal(err)
	}
	vaulttest.RewriteFile(t, d, vaulttest.MainVault+"/checkpoint", note)
	vaulttest.RewriteFile(t, d, vaulttest.MainVault+"/"+vaultdir.LogPub, []byte(keys.Log.VKey+"\n"))
}

// truths are the bytes of log and blocks.
func truths(t testing.TB, d fsx.Disk) map[string]string {
	t.Helper()
	all := map[string]string{}
	for _, folder := range []string{"/log", "/blocks"} {
		for _, name := range vaulttest.FilesUnder(t, d, vaulttest.MainVault+folder) {
			all[name] = string(vaulttest.ReadAll(d, name))
		}
	}
	return all
}

// unchanged compares log and blocks with what they were.
func unchanged(t testing.TB, what string, d fsx.Disk, before map[string]string) {
	t.Helper()
	now := truths(t, d)
	for name, b := range before {
		if now[name] != b {
			t.Errorf("%s: %s was changed, from %d bytes to %d", what, name, len(b), len(now[name]))
		}
	}
	if len(now) != len(before) {
		t.Errorf("%s: %d files were made", what, len(now)-len(before))
	}
}

func repairWith(d, from fsx.Disk, vkey string) (*repair.Report, error) {
	ctx := context.Background()
	store, err := vaulttest.Open(ctx, vaulttest.ScriptHost(d, 7), vaulttest.ScriptOptions())
	if err != nil {
		return nil, err
	}
	r, err := repair.Run(ctx, store, "main", fsx.Under(from, vaulttest.MainVault), repair.Options{VKey: vkey})
	return r, errors.Join(err, store.Close())
}

// sizeOf is the size that a vault's checkpoint says.
func sizeOf(d fsx.Disk) uint64 {
	return vaultdir.CheckpointSize(fsx.NewDir(fsx.Under(d, vaulttest.MainVault), nil))
}

// TestRepairTakesNoStrangersHistory: a folder that begins as the vault does and goes on
// otherwise, under a checkpoint that a stranger signed. What the vault lost that can be
// made again does not make its word count.
func TestRepairTakesNoStrangersHistory(t *testing.T) {
	sound, bad := forked(t, puts("mine", "mine too"), puts("theirs", "theirs too", "theirs again"))
	signAsAStranger(t, bad)
	for what, lost := range map[string][]string{
		"checkpoint":     {"checkpoint"},
		"key":            {vaultdir.LogPub},
		"both":           {"checkpoint", vaultdir.LogPub},
		"and authority":  {"checkpoint", vaultdir.LogPub, vaultdir.AuthorityFile},
		"nothing is":     nil,
		"only authority": {vaultdir.AuthorityFile},
	} {
		for _, hurtLog := range []bool{false, true} {
			disk := sound.Clone()
			vaulttest.Remove(t, disk, lost...)
			if hurtLog {
				vaulttest.HurtAt(t, disk, vaulttest.MainVault+"/"+vaulttest.LastLog(t, disk), 10)
			}
			before := truths(t, disk)
			r, err := repairWith(disk, bad, "")
			unchanged(t, what, disk, before)
			if !hurtLog && (err != nil || r.Failed()) {
				t.Errorf("%s: the log is whole: %+v %v", what, r, err)
			}
			if hurtLog && err == nil && !r.Failed() {
				t.Errorf("%s: %+v", what, r)
			}
			if err != nil && !errors.Is(err, base.ErrDamaged) {
				t.Errorf("%s: %v", what, err)
			}
		}
	}
}

// TestRepairWithoutACheckpoint: the copy's is taken if the vault's own first record or a
// person says whose it is, and what the vault has behind it stays.
func TestRepairWithoutACheckpoint(t *testing.T) {
	sound := fsx.NewMem()
	s := vaulttest.BackedUpVault(t, sound)
	vkey := s.Vault.VKeys()[0]
	s.Close()
	copied := sound.Clone()
	goOn(t, sound, 9, puts("behind", "the copy"))
	want := truths(t, sound)
	for what, c := range map[string]struct {
		damage func(d fsx.Disk)
		from   fsx.Disk
		vkey   string
		says   string // of the error; empty: all is brought back
	}{
		"only the key":     {func(d fsx.Disk) { vaulttest.Remove(t, d, vaultdir.LogPub) }, copied, "", ""},
		"the checkpoint":   {func(d fsx.Disk) { vaulttest.Remove(t, d, "checkpoint") }, copied, "", ""},
		"a newer copy":     {func(d fsx.Disk) { vaulttest.Remove(t, d, "checkpoint") }, sound, "", ""},
		"all that says it": {func(d fsx.Disk) { vaulttest.Remove(t, d, "checkpoint", vaultdir.LogPub, vaultdir.AuthorityFile) }, copied, "", ""},
		"the first record too": {func(d fsx.Disk) {
			vaulttest.Remove(t, d, "checkpoint")
			vaulttest.HurtAt(t, d, vaulttest.MainVault+"/"+vaultdir.LogName(0), 3)
		}, copied, "", "pass it with --vkey"},
		"and a person": {func(d fsx.Disk) {
			vaulttest.Remove(t, d, "checkpoint")
			vaulttest.HurtAt(t, d, vaulttest.MainVault+"/"+vaultdir.LogName(0), 3)
		}, copied, vkey, ""},
		"and a wrong one": {
			func(d fsx.Disk) {
				vaulttest.Remove(t, d, "checkpoint")
				vaulttest.HurtAt(t, d, vaulttest.MainVault+"/"+vaultdir.LogName(0), 3)
			}, copied, vaulttest.OtherVault(t).Vault.VKeys()[0], "the copy's checkpoint cannot be used",
		},
		"of neither": {
			func(d fsx.Disk) { vaulttest.Remove(t, d, "checkpoint", vaultdir.AuthorityFile) },
			func() fsx.Disk { d := copied.Clone(); vaulttest.Remove(t, d, vaultdir.AuthorityFile); return d }(), "", "pass the key with --vkey",
		},
	} {
		disk := sound.Clone()
		vaulttest.HurtAt(t, disk, vaulttest.MainVault+"/"+vaultdir.LogName(0), 5000)
		c.damage(disk)
		before := truths(t, disk)
		r, err := repairWith(disk, c.from, c.vkey)
		if c.says != "" {
			if !errors.Is(err, base.ErrDamaged) || !strings.Contains(err.Error(), c.says) {
				t.Errorf("%s: %+v %v", what, r, err)
			}
			unchanged(t, what, disk, before)
			continue
		}
		if err != nil || r.Failed() || len(r.Files) != 1 {
			t.Errorf("%s: %+v %v", what, r, err)
		}
		unchanged(t, what, disk, want)
		if rep := vaulttest.CheckAll(t, disk, false); rep.Damaged() {
			t.Errorf("%s: check finds %v", what, rep.Findings)
		}
	}
}

// TestRepairKeepsItsOwnHistory: the copy is signed by the vault's key and is another
// history all the same, as of a folder that was copied and written in both places. The
// vault's checkpoint is lost, and its log whole or not: one commit that can be read tells,
// wherever it stands.
func TestRepairKeepsItsOwnHistory(t *testing.T) {
	for what, keys := range map[string][2][]string{
		"the longer one":  {{"a", "b", "c"}, {"x"}},
		"the shorter one": {{"a"}, {"x", "y", "z"}},
		"two groups":      {{"a", "b"}, {"x", "y", "z"}},
	} {
		for _, fileRecords := range []uint64{50, 35, 41, 1} { // the fork begins in a file, with one, or before its end
			sound, copied := forkedIn(t, fileRecords, puts(keys[0]...), puts(keys[1]...))
			common := commonRecords(t, sound, copied)
			for damage, hurt := range map[string]func(*fsx.Mem){
				"whole":              func(*fsx.Mem) {},
				"in the common part": func(d *fsx.Mem) { hurtIn(t, d, `"key":"fill3"`) },
				"without a file":     func(d *fsx.Mem) { vaulttest.Remove(t, d, vaultdir.LogName(0)) },
				"in its first line":  func(d *fsx.Mem) { hurtIn(t, d, `"key":"a"`) },
			} {
				if damage == "without a file" && fileRecords > 40 {
					continue // with what tells
				}
				what := fmt.Sprintf("%s, files of %d records, %s", what, fileRecords, damage)
				disk := sound.Clone()
				vaulttest.Remove(t, disk, "checkpoint")
				hurt(disk)
				before := truths(t, disk)
				r, err := repairWith(disk, copied, strings.TrimSpace(string(vaulttest.ReadAll(disk, vaulttest.MainVault+"/"+vaultdir.LogPub))))
				unchanged(t, what, disk, before)
				if !errors.Is(err, base.ErrConflict) {
					t.Errorf("%s: %+v %v", what, r, err)
				} else if first := fmt.Sprintf("record %d ", common); !strings.Contains(err.Error(), first) && damage != "in its first line" {
					t.Errorf("%s: it does not name %s: %v", what, first, err)
				}
			}
		}
	}
}

// hurtIn flips a bit of the last place in the log where a text stands.
func hurtIn(t *testing.T, d fsx.Disk, text string) {
	t.Helper()
	names := vaulttest.FilesUnder(t, fsx.Under(d, vaulttest.MainVault), "log")
	for _, name := range slices.Backward(names) {
		if at := strings.LastIndex(string(vaulttest.ReadAll(d, vaulttest.MainVault+"/"+name)), text); at >= 0 {
			vaulttest.HurtAt(t, d, vaulttest.MainVault+"/"+name, int64(at))
			return
		}
	}
	t.Fatalf("the log does not hold %s", text)
}

// commonRecords is how many records two logs have in common.
func commonRecords(t *testing.T, a, b fsx.Disk) (n int) {
	t.Helper()
	lines := func(d fsx.Disk) (all []string) {
		for _, name := range vaulttest.FilesUnder(t, d, vaulttest.MainVault+"/log") {
			if !strings.HasSuffix(name, "current") {
				all = append(all, strings.SplitAfter(string(vaulttest.ReadAll(d, name)), "\n")...)
			}
		}
		return slices.DeleteFunc(all, func(s string) bool { return s == "" })
	}
	x, y := lines(a), lines(b)
	for n < len(x) && n < len(y) && x[n] == y[n] {
		n++
	}
	if n == 0 || n == len(x) || n == len(y) {
		t.Fatalf("of %d and %d records %d are the same", len(x), len(y), n)
	}
	return n
}

// TestRepairOfACommitLine: one bit of a commit line rots, also such that the line can be
// read all the same. It is no second history, wherever it stands.
func TestRepairOfACommitLine(t *testing.T) {
	sound, _ := forkedIn(t, 35, puts("a", "b"), puts())
	want := truths(t, sound)
	lost := sound.Clone()
	vaulttest.Remove(t, lost, "checkpoint")
	readable := 0
	for _, name := range []string{vaultdir.LogName(0), vaulttest.LastLog(t, sound)} {
		text := string(vaulttest.ReadAll(sound, vaulttest.MainVault+"/"+name))
		at := strings.LastIndex(text, "\n{\"v\":1,\"kind\":\"commit\"") + 1
		line := text[at : at+strings.IndexByte(text[at:], '\n')]
		for _, field := range []string{"seq", "time", "epoch", "height", "prev", "lines", "root", "state"} {
			off := at + strings.Index(line, `"`+field+`":`) + len(field) + 3
			if line[off-at] == '"' {
				off += 10
			}
			for _, bit := range []byte{1, 2, 4, 8} {
				disk := lost.Clone()
				b := []byte(text)
				b[off] ^= bit
				if _, err := record.Parse(b[at : at+len(line)]); err == nil {
					readable++
				}
				vaulttest.RewriteFile(t, disk, vaulttest.MainVault+"/"+name, b)
				r, err := repairWith(disk, sound, "")
				if err != nil || r.Failed() || len(r.Files) != 1 {
					t.Errorf("%s, %s ^ %d: %+v %v", name, field, bit, r, err)
				}
				unchanged(t, name+", "+field, disk, want)
			}
		}
	}
	if readable < 16 {
		t.Errorf("only %d of the lines could be read", readable)
	}
}

// TestRepairTakesNoUnsignedLines: behind the size that the vault has signed, the copy has
// more. Its lines are not covered by any signature that counts, and what the vault has
// there stays: after a crash the next open brings it in order.
func TestRepairTakesNoUnsignedLines(t *testing.T) {
	own, copied := forked(t, puts(), puts("theirs", "theirs too"))
	killed := own.Clone()
	s := &vaulttest.Script{T: t, Host: vaulttest.ScriptHost(killed, 9)}
	s.Reopen()
	s.Group(vaulttest.Put("mine", "behind the checkpoint"))
	killed = killed.Clone() // and s goes on with another one
	for what, disk := range map[string]*fsx.Mem{"closed": own, "killed": killed} {
		want := truths(t, disk)
		vaulttest.HurtAt(t, disk, vaulttest.MainVault+"/"+vaulttest.LastLog(t, disk), 10)
		if sizeOf(disk) >= sizeOf(copied) {
			t.Fatal("the copy is not ahead")
		}
		if r, err := repairWith(disk, copied, ""); err != nil || r.Failed() || len(r.Files) != 1 {
			t.Errorf("%s: %+v %v", what, r, err)
		}
		unchanged(t, what, disk, want)
		goOn(t, disk, 9, puts("goes on"))
	}
	s.Close()
}

// TestRepairOfAShiftedLog: bytes were put into the middle of the newest file, so that
// what stood at its end stands behind it now.
func TestRepairOfAShiftedLog(t *testing.T) {
	sound := fsx.NewMem()
	vaulttest.BackedUpVault(t, sound).Close()
	want := truths(t, sound)
	disk := sound.Clone()
	name := vaulttest.MainVault + "/" + vaulttest.LastLog(t, disk)
	b := vaulttest.ReadAll(disk, name)
	vaulttest.RewriteFile(t, disk, name, slices.Insert(b, 100, []byte("something")...))
	if r, err := repairWith(disk, sound, ""); err != nil || r.Failed() || len(r.Files) != 1 {
		t.Errorf("%+v %v", r, err)
	}
	unchanged(t, "shifted", disk, want)
	goOn(t, disk, 9, puts("goes on"))
}

// TestRepairAfterACrashWithoutACheckpoint: the end of the log is for the write-ahead log
// to bring in order.
func TestRepairAfterACrashWithoutACheckpoint(t *testing.T) {
	mem := fsx.NewMem()
	s := vaulttest.BackedUpVault(t, mem)
	s.Close()
	copied := mem.Clone()
	s.Reopen()
	s.Group(vaulttest.Put("more", "than the copy has"))
	killed := mem.Clone()
	s.Close()
	name := vaulttest.MainVault + "/" + vaulttest.LastLog(t, killed)
	b := vaulttest.ReadAll(killed, name)
	vaulttest.RewriteFile(t, killed, name, b[:len(b)-20]) // it did not reach the disk
	vaulttest.Remove(t, killed, "checkpoint")
	if r, err := repairWith(killed, copied, ""); err != nil || len(r.Files) > 0 {
		t.Errorf("%+v %v", r, err)
	}
	goOn(t, killed, 9, func(s *vaulttest.Script) {
		if got := vaulttest.ValuesOf(t, s.Vault)["more"]; got != "than the copy has" {
			t.Errorf("it opens with %q", got)
		}
	})
}
