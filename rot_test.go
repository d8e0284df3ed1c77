package graven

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

	"graven/internal/fsx"
	"graven/internal/tally"
	"graven/record"
)

// This file lets every file of a vault rot in every way that the memory disk knows, and
// lives with it: the vault is opened, everything in it is read, checked and closed, and all
// that once more. Whatever is served meanwhile must be what was written; errors are fine.
// And somebody must have said a word. So a case ends in one of three ways:
//
//	mended     the file is what it was again, and an answer of Status or check names it
//	found      an error, a note or a finding names it
//	harmless   nobody names it, and it is indifferent, for a reason that stands here
//
// A fourth one, silence, fails the test.

// indifferent are the files that may rot without a word, and why.
var indifferent = []struct{ pattern, harm, why string }{
	{"log/current", "", "a hint for people and scripts, which the program does not read"},
	{"meta/host/scrub", "", "how far the reading of the vault has come: at worst it begins anew"},
	{"snapshots/kept", "", "of which snapshots pages are kept: those that are let go follow from the log"},
	{"snapshots/*/pinned-segments.txt", "", "which derived files there were at a snapshot: nothing hangs on it"},
	{"state/*.pages", "killed", "sets behind the last records that are known to be synced are left out of play, and go"},
	{"state/*.pages", "removed", "a set of pages that is not there costs time: an older one or the log takes its place"},
	{"blocks/healed/*/*", "removed", "a second copy, of which the first is whole: otherwise its value cannot be read, and that is said"},
	{"blocks/open/*.blk", "behind it", "bytes behind the last artifact that are none: room that was reserved, or what a crash left of a seal"},
	{"wal/*", "", "groups that log and blocks hold as well"},
}

// written is what was acknowledged.
type written struct {
	lines    []string          // of the log; "": there is one, whatever it is
	values   map[string]string // by key; what is deleted is not there
	proofs   map[string]string // by key: the same log gives the same bytes
	snapshot uint64            // the number of the newest one; 0: there is none
}

// remember takes the lines and proofs of a whole vault.
func (want *written) remember(t testing.TB, v *Vault) {
	t.Helper()
	w := v.View()
	for seq := range w.Size() {
		line, err := w.Record(seq)
		if err != nil {
			t.Fatal(err)
		}
		want.lines = append(want.lines, string(line))
	}
	want.proofs = map[string]string{}
	for _, key := range append(slices.Collect(maps.Keys(want.values)), "gone") {
		p, err := w.ProveKey([]byte(key))
		if err != nil {
			t.Fatal(err)
		}
		want.proofs[key] = string(p)
	}
}

// rotStory makes a vault that has a file of every kind, closed or killed. With fewer than
// 250 transactions in its middle it has no tile.
func rotStory(t testing.TB, seed byte, killed bool, middle int) (*fsx.Mem, written) {
	t.Helper()
	mem := fsx.NewMem()
	s := &script{t: t, host: scriptHost(mem, seed)}
	var err error
	s.store, err = Create(context.Background(), s.host, CreateOptions{genesis: func(g *record.Genesis) {
		small(g)
		g.RunRecords, g.RunOps, g.BlockBytes, g.FileRecords = 60, 200, 2000, 200
	}}, scriptOptions())
	if err != nil {
		t.Fatal(err)
	}
	s.vault = s.main()
	want := written{values: map[string]string{}}
	put := func(key, value string) *Tx { want.values[key] = value; return put(key, value) }
	settle := func() {
		if err := s.vault.publisher.settle(); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := s.setPolicy(func(p *record.Policy) { p.Classes = append(p.Classes, "other") }); err != nil {
		t.Fatal(err)
	}
	s.group(put("healed", strings.Repeat("h", 40)), put("gone", "soon"))
	settle()
	const open = "vaults/main/blocks/open/main-00000000.blk"
	hurtAt(t, mem, open, int64(bytes.Index(readAll(mem, open), []byte("hhh"))))
	s.group(put("again", strings.Repeat("h", 40)))
	many := make([]*Tx, middle)
	for i := range many {
		many[i] = put(fmt.Sprint("k", i%9), fmt.Sprint(i%50))
	}
	s.group(many[:middle/2]...)
	s.group(many[middle/2:]...)
	settle()
	want.values["big"] = strings.Repeat("0123456789", 25)
	s.group(s.stage("big", want.values["big"]), del("gone"))
	delete(want.values, "gone")
	want.snapshot = s.snap().Number
	scrubberOf(s.vault).begin()
	scrubberOf(s.vault).save()
	settle()
	s.group(put("last", "but one"))
	settle()
	s.group(put("last", "one"))
	want.remember(t, s.vault)
	if killed {
		mem.Kill()
	} else {
		s.close()
	}
	return mem, want
}

// lies reads everything. It returns the errors that it met, and what is false.
func (want *written) lies(v *Vault) (said []string, lie error) {
	w := v.View()
	note := func(err error) {
		if said = append(said, err.Error()); !errors.Is(err, ErrDamaged) {
			lie = errors.Join(lie, fmt.Errorf("%w, wanted it to be called damaged", err))
		}
	}
	short := w.Size() < uint64(len(want.lines))
	if short && !strings.Contains(strings.Join(v.Status().Notes, "\n"), "only records up to the published checkpoint are read") {
		return nil, fmt.Errorf("%d of %d records are there, and nobody says so", w.Size(), len(want.lines))
	}
	for seq, line := range want.lines[:min(w.Size(), uint64(len(want.lines)))] {
		if got, err := w.Record(uint64(seq)); err != nil {
			note(err)
		} else if string(got) != line && line != "" {
			return said, fmt.Errorf("record %d is %s, wanted %s", seq, got, line)
		}
	}
	if short {
		return said, lie
	}
	for key, value := range want.values {
		var got bytes.Buffer
		e, err := w.Get([]byte(key))
		if err == nil {
			var val *Value
			if val, err = w.Value(e); err == nil {
				_, err = val.WriteTo(&got)
			}
		}
		if err != nil {
			note(err)
		} else if got.String() != value {
			return said, fmt.Errorf("key %s is %q, wanted %q", key, got.String(), value)
		}
	}
	for key, want := range want.proofs {
		if got, err := w.ProveKey([]byte(key)); err != nil {
			note(err)
		} else if string(got) != want {
			return said, fmt.Errorf("the proof of key %s is %q, wanted %q", key, got, want)
		}
	}
	if e, err := w.Get([]byte("gone")); err == nil {
		return said, fmt.Errorf("a deleted key is there: %+v", e)
	} else if !errors.Is(err, ErrNotFound) {
		note(err)
	}
	return said, lie
}

// live opens a vault, reads everything, checks it and closes it. It returns all that was
// said meanwhile. If enough says so of what was said until then, nothing is checked.
func (want *written) live(d fsx.Disk, o Options, enough func(said []string) bool) (said []string, lie error) {
	ctx := context.Background()
	store, err := Open(ctx, scriptHost(d, 5), o)
	if err != nil {
		return []string{err.Error()}, nil
	}
	v, err := store.Vault(ctx, "main")
	if err != nil {
		said = append(said, err.Error())
	} else {
		more, err := want.lies(v)
		st := v.Status()
		said = append(append(append(said, st.Recovered...), st.Notes...), st.Why)
		for _, f := range st.Scrub.Findings {
			said = append(said, f.String())
		}
		said, lie = append(said, more...), err
	}
	if enough == nil || !enough(said) {
		said = append(said, want.check(store, v)...)
	}
	if err := store.Close(); err != nil {
		said = append(said, err.Error())
	}
	return said, lie
}

// check returns what is said of the vault by those whose task it is. v is nil if it does not open.
func (want *written) check(store *Store, v *Vault) (said []string) {
	ctx := context.Background()
	tell := func(findings []Finding, notes []string, err error) {
		for _, f := range findings {
			said = append(said, f.String())
		}
		if said = append(said, notes...); err != nil {
			said = append(said, err.Error())
		}
	}
	if v != nil && want.snapshot != 0 {
		r, err := v.VerifySnapshot(ctx, want.snapshot, SnapshotOptions{})
		if err != nil {
			r = &SnapshotReport{}
		}
		tell(r.Findings, r.Notes, err)
	}
	r, err := store.Check(ctx, "main", CheckOptions{})
	if err != nil {
		r = &Report{}
	}
	tell(r.Findings, r.Notes, err)
	return said
}

// ending says how a life with a harmed file went. whole is what the file held.
func (want *written) ending(d fsx.Disk, harm, whole string, reader bool, files ...string) (string, error) {
	o := scriptOptions()
	o.ReadOnly = reader
	said, lie := want.live(d, o, nil)
	mended := string(readAll(d, files[0])) == whole
	if lie == nil {
		var more []string
		more, lie = want.live(d, scriptOptions(), nil)
		said = append(said, more...)
	}
	return judge(said, lie, mended, harm, files...)
}

// judge says which of the endings above a life was, in which files were harmed. mended
// says that the first of them was what it had been.
func judge(said []string, lie error, mended bool, harm string, files ...string) (string, error) {
	if lie != nil {
		return "false", lie
	}
	text := strings.Join(said, "\n")
	named := slices.ContainsFunc(files, func(f string) bool { return names(text, f) })
	file := strings.TrimPrefix(files[0], "vaults/main/")
	// A recovery says which groups it has written again, not into which files, nor what followed from them.
	again := strings.Contains(text, "were replayed into the log and blocks") && slices.Contains([]string{"log", "blocks", "index", "tile"}, strings.Split(file, "/")[0])
	switch {
	case mended && (named || again):
		return "mended", nil
	case named:
		return "found", nil
	}
	for _, i := range indifferent {
		if ok, _ := path.Match(i.pattern, file); ok && strings.Contains(harm, i.harm) {
			return "harmless", nil
		}
	}
	return "silent", fmt.Errorf("nobody names it; said was %q", said)
}

// names says whether a text names a file of the vault.
func names(text, file string) bool {
	return strings.Contains(text, strings.TrimPrefix(file, "vaults/main/"))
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
		if bytes.Equal(readAll(d, file), b) {
			return nil
		}
		setFile(t, d, file, b)
		return []string{file}
	}
	change := func(f func([]byte) []byte) func(*fsx.Mem, string) []string {
		return func(d *fsx.Mem, file string) []string { return put(d, file, f(slices.Clone(readAll(d, file)))) }
	}
	// next is the next file on a disk behind one, around the end, that is of its kind, or is not.
	next := func(d *fsx.Mem, file string, alike bool) string {
		files := walk(t, d, "vaults/main")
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
			twin, was := next(d, file, true), readAll(d, file)
			if twin == "" || put(d, file, readAll(d, twin)) == nil {
				return nil
			}
			return append([]string{file}, put(d, twin, was)...)
		}},
		{"replaced by one of another kind", func(d *fsx.Mem, file string) []string {
			return put(d, file, readAll(d, next(d, file, false)))
		}},
		{"replaced by that of another vault", func(d *fsx.Mem, file string) []string {
			from := file
			if there, err := fsx.NewDir(other, nil).Exists(file); err != nil || !there {
				from = next(other, file, true)
			}
			return put(d, file, readAll(other, from))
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
	of := tally.Cases(12, 1, 1) // two of so many cases, if it is more than one
	other, _ := rotStory(t, 2, false, 250)
	whole, cases := harms(t, other), 0
	for _, state := range []string{"closed", "killed"} {
		mem, want := rotStory(t, 1, state == "killed", 250)
		if _, lie := want.live(other.Clone(), scriptOptions(), nil); lie == nil {
			t.Fatal("another vault passes for this one")
		}
		said, lie := want.live(mem.Clone(), scriptOptions(), nil)
		if lie != nil {
			t.Fatal(lie)
		}
		sums := map[string]int{}
		for i, file := range walk(t, mem, "vaults/main") {
			if names(strings.Join(said, "\n"), file) {
				t.Errorf("%s is named though nothing is wrong with it: %q", file, said)
			}
			content := string(readAll(mem, file))
			for j, h := range whole {
				if (i+j)%of > 1 {
					continue
				}
				disk := mem.Clone()
				files := h.do(disk, file)
				if files == nil {
					continue
				}
				reader := (i+j)%2 == 1
				what := fmt.Sprintf("%s, %s, read first: %v", state, h.what, reader)
				ending, err := want.ending(disk, what, content, reader, files...)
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
