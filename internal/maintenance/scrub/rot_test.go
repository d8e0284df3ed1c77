package scrub_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"
	"testing"

	"graven/internal/engine/base"
	"graven/internal/engine/prove"
	"graven/internal/engine/vault"
	"graven/internal/format/record"
	"graven/internal/storage/fsx"
	"graven/internal/testkit/tally"
	"graven/internal/testkit/vaulttest"
)

// remember takes the lines and proofs of a whole vault.
func remember(want *vaulttest.Written, t testing.TB, v *vault.Vault) {
	t.Helper()
	w := v.View()
	for seq := range w.Size() {
		line, err := w.Record(seq)
		if err != nil {
			t.Fatal(err)
		}
		want.Lines = append(want.Lines, string(line))
	}
	want.Proofs = map[string]string{}
	for _, key := range append(slices.Collect(maps.Keys(want.Values)), "gone") {
		p, err := prove.Key(w, []byte(key))
		if err != nil {
			t.Fatal(err)
		}
		want.Proofs[key] = string(p)
	}
}

// rotStory makes a vault that has a file of every kind, closed or killed. With fewer than
// 250 transactions in its middle it has no tile.
func rotStory(t testing.TB, seed byte, killed bool, middle int) (*fsx.Mem, vaulttest.Written) {
	t.Helper()
	mem := fsx.NewMem()
	s := &vaulttest.Script{T: t, Host: vaulttest.ScriptHost(mem, seed)}
	var err error
	s.Store, err = vaulttest.Create(context.Background(), s.Host, base.CreateOptions{Genesis: func(g *record.Genesis) {
		vaulttest.Small(g)
		g.RunRecords, g.RunOps, g.BlockBytes, g.FileRecords = 60, 200, 2000, 200
	}}, vaulttest.ScriptOptions())
	if err != nil {
		t.Fatal(err)
	}
	s.Vault = s.Main()
	want := vaulttest.Written{Values: map[string]string{}}
	put := func(key, value string) *vault.Tx { want.Values[key] = value; return vaulttest.Put(key, value) }
	settle := func() {
		if err := s.Vault.Publisher().Settle(); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := s.SetPolicy(func(p *record.Policy) { p.Classes = append(p.Classes, "other") }); err != nil {
		t.Fatal(err)
	}
	s.Group(put("healed", strings.Repeat("h", 40)), put("gone", "soon"))
	settle()
	const open = "vaults/main/blocks/open/main-00000000.blk"
	vaulttest.HurtAt(t, mem, open, int64(bytes.Index(vaulttest.ReadAll(mem, open), []byte("hhh"))))
	s.Group(put("again", strings.Repeat("h", 40)))
	many := make([]*vault.Tx, middle)
	for i := range many {
		many[i] = put(fmt.Sprint("k", i%9), fmt.Sprint(i%50))
	}
	s.Group(many[:middle/2]...)
	s.Group(many[middle/2:]...)
	settle()
	want.Values["big"] = strings.Repeat("0123456789", 25)
	s.Group(s.Stage("big", want.Values["big"]), vaulttest.Del("gone"))
	delete(want.Values, "gone")
	want.Snapshot = s.Snap().Number
	vaulttest.ScrubberOf(s.Vault).Begin()
	vaulttest.ScrubberOf(s.Vault).Save()
	settle()
	s.Group(put("last", "but one"))
	settle()
	s.Group(put("last", "one"))
	remember(&want, t, s.Vault)
	if killed {
		mem.Kill()
	} else {
		s.Close()
	}
	return mem, want
}

// endingOf says how a life with a harmed file went. whole is what the file held.
func endingOf(want *vaulttest.Written, d fsx.Disk, harm, whole string, reader bool, files ...string) (string, error) {
	o := vaulttest.ScriptOptions()
	o.ReadOnly = reader
	said, lie := want.Live(d, o, nil)
	mended := string(vaulttest.ReadAll(d, files[0])) == whole
	if lie == nil {
		var more []string
		more, lie = want.Live(d, vaulttest.ScriptOptions(), nil)
		said = append(said, more...)
	}
	return vaulttest.Judge(said, lie, mended, harm, files...)
}

// harm is a way to harm a file. It returns which files it has harmed: none if it cannot,
// or if that would change nothing.
type harm struct {
	what string
	do   func(d *fsx.Mem, file string) []string
}

// harms are the ways in which a whole file is harmed; other is the disk of another vault.
func harms(t testing.TB, other *fsx.Mem) []harm {
	put := func(d *fsx.Mem, file string, b []byte) []string {
		if bytes.Equal(vaulttest.ReadAll(d, file), b) {
			return nil
		}
		vaulttest.SetFile(t, d, file, b)
		return []string{file}
	}
	change := func(f func([]byte) []byte) func(*fsx.Mem, string) []string {
		return func(d *fsx.Mem, file string) []string {
			return put(d, file, f(slices.Clone(vaulttest.ReadAll(d, file))))
		}
	}
	// next is the next file on a disk behind one, around the end, that is of its kind, or is not.
	next := func(d *fsx.Mem, file string, alike bool) string {
		files := vaulttest.Walk(t, d, "vaults/main")
		i, _ := slices.BinarySearch(files, file)
		for _, f := range slices.Concat(files[i:], files[:i]) {
			if f != file && alike == (kindOf(f) == kindOf(file)) {
				return f
			}
		}
		return ""
	}
	return []harm{
		{"cut to half", change(func(b []byte) []byte { return b[:len(b)/2] })},
		{"without its last byte", change(func(b []byte) []byte { return b[:max(len(b), 1)-1] })},
		{"empty", change(func([]byte) []byte { return []byte{} })},
		{"with zeros behind it", change(func(b []byte) []byte { return append(b, make([]byte, 100)...) })},
		{"with junk behind it", change(func(b []byte) []byte { return append(b, "junk\n"...) })},
		{"twice in a row", change(func(b []byte) []byte { return append(b, b...) })},
		{"removed", func(d *fsx.Mem, file string) []string {
			if err := d.Remove(file); err != nil {
				t.Fatal(err)
			}
			return []string{file}
		}},
		{"exchanged with one of its kind", func(d *fsx.Mem, file string) []string {
			twin, was := next(d, file, true), vaulttest.ReadAll(d, file)
			if twin == "" || put(d, file, vaulttest.ReadAll(d, twin)) == nil {
				return nil
			}
			return append([]string{file}, put(d, twin, was)...)
		}},
		{"replaced by one of another kind", func(d *fsx.Mem, file string) []string {
			return put(d, file, vaulttest.ReadAll(d, next(d, file, false)))
		}},
		{"replaced by that of another vault", func(d *fsx.Mem, file string) []string {
			from := file
			if there, err := fsx.NewDir(other, nil).Exists(file); err != nil || !there {
				from = next(other, file, true)
			}
			return put(d, file, vaulttest.ReadAll(other, from))
		}},
		{"replaced by a folder", func(d *fsx.Mem, file string) []string {
			if err := errors.Join(d.Remove(file), d.Mkdir(file, false), d.Link("lock", file+"/x")); err != nil {
				t.Fatal(err)
			}
			return []string{file}
		}},
		{"a second name of another one", func(d *fsx.Mem, file string) []string {
			twin := next(d, file, true)
			if twin == "" {
				return nil
			}
			if err := errors.Join(d.Remove(file), d.Link(twin, file)); err != nil {
				t.Fatal(err)
			}
			return []string{file}
		}},
	}
}

// kindOf groups files that could be taken for each other.
func kindOf(file string) string {
	if ext := path.Ext(file); ext != "" {
		return ext
	}
	return strings.Split(file, "/")[2]
}

// TestRot harms each file of a vault that was closed, and of one that was killed.
func TestRot(t *testing.T) {
	tally.FromCI(t)
	of := tally.RareCases(12, 4, 1, 1) // two of so many cases, if it is more than one
	other, _ := rotStory(t, 2, false, 250)
	whole, cases := harms(t, other), 0
	for _, state := range []string{"closed", "killed"} {
		mem, want := rotStory(t, 1, state == "killed", 250)
		if _, lie := want.Live(other.Clone(), vaulttest.ScriptOptions(), nil); lie == nil {
			t.Fatal("another vault passes for this one")
		}
		said, lie := want.Live(mem.Clone(), vaulttest.ScriptOptions(), nil)
		if lie != nil {
			t.Fatal(lie)
		}
		sums := map[string]int{}
		for i, file := range vaulttest.Walk(t, mem, "vaults/main") {
			if vaulttest.Names(strings.Join(said, "\n"), file) {
				t.Errorf("%s is named though nothing is wrong with it: %q", file, said)
			}
			content := string(vaulttest.ReadAll(mem, file))
			for j, h := range whole {
				if (i+j+tally.Offset(of))%of > 1 {
					continue
				}
				disk := mem.Clone()
				files := h.do(disk, file)
				if files == nil {
					continue
				}
				reader := (i+j)%2 == 1
				what := fmt.Sprintf("%s, %s, read first: %v", state, h.what, reader)
				ending, err := endingOf(&want, disk, what, content, reader, files...)
				if err != nil {
					t.Errorf("%s %s: %s: %v", file, what, ending, err)
				}
				sums[ending]++
				cases++
			}
		}
		t.Logf("%s: %v", state, sums)
	}
	if cases == 0 {
		t.Error("no case")
	}
	tally.Add(t, tally.Exchanges, cases)
}
