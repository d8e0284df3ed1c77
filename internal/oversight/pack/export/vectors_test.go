package export

import (
	"errors"
	"flag"
	"maps"
	"os"
	"path/filepath"
	"testing"
	"testing/fstest"

	"graven/internal/format/proof"
	"graven/internal/oversight/pack"
	"graven/internal/oversight/pack/layout"
	"graven/internal/oversight/pack/verify"
	"graven/internal/testkit/tally"
)

var update = flag.Bool("update", false, "write the golden packages again")

const vectors = "../../../../testdata/format/package"

// The vectors of versions 1 to 5 are frozen, because no writer makes those versions.
func TestVectors(t *testing.T) {
	vkey, err := os.ReadFile(filepath.Join(vectors, "log.vkey"))
	if err != nil {
		t.Fatal(err)
	}
	v, err := proof.NewVerifier(string(vkey))
	if err != nil {
		t.Fatal(err)
	}
	for name, expected := range map[string]pack.Counts{
		"whole": {Entries: 11, Keys: 5, Values: 8, Erased: 2, Stamped: 8, Tables: 1, Rows: 2, Roots: 1, Lists: 3, Parts: 1},
		"hold":  {Entries: 8, Keys: 1, Values: 7, Stamped: 7, Roots: 1, Lists: 3, Parts: 1},
		"wide":  {Entries: 6, Keys: 6, Values: 6, Roots: 1, Lists: 1, Parts: 1},
	} {
		r, err := verify.Package(ctx, os.DirFS(filepath.Join(vectors, name)), v, verify.Options{})
		if err != nil {
			t.Errorf("%s: %v", name, err)
		} else if r.Report.Counts != expected {
			t.Errorf("%s has %+v, expected %+v", name, r.Report.Counts, expected)
		}
	}
	if _, err := verify.Package(ctx, os.DirFS(filepath.Join(vectors, "future")), v, verify.Options{}); !errors.Is(err, proof.ErrUnknownVersion) {
		t.Errorf("a later version gives %v", err)
	}
}

// Both verifiers must find a forgery in the versions that no writer makes. The key of a vector is gone, so the forged
// report is unsigned.
func TestEveryFileOfAFrozenVersionIsProven(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	f := newFixture(t)
	f.page.off = false
	unsigned, options := func(text []byte) ([]byte, error) { return text, nil }, verify.Options{AllowUnsigned: true}
	for _, vector := range []string{"hold", "v2/companions", "v3/attached", "v4/spelled"} {
		dir := filepath.Join(vectors, vector)
		vkey, err := os.ReadFile(filepath.Join(filepath.Dir(dir), "log.vkey"))
		f.Must(err)
		v, err := proof.NewVerifier(string(vkey))
		f.Must(err)
		check := func(m memory) error {
			f.resealWith(unsigned, m, nil)
			_, err := verify.Package(ctx, fstest.MapFS(m), v, options)
			f.page.add(m, string(vkey), options, err)
			return err
		}
		good := readVector(t, dir)
		f.Must(check(maps.Clone(good)))
		for name, file := range good {
			for what, content := range tamperings(file.Data) {
				if isProven(what, name) {
					refused(t, vector+": "+what+" "+name, check(good.with(name, content)), "")
				}
			}
		}
	}
}

// FuzzParsers requires that each file has one spelling, and that no input makes its parser panic.
func FuzzParsers(f *testing.F) {
	var head proof.Checkpoint
	for _, name := range []string{pack.ReportFile, layout.BasisFile, layout.PartFile(1)} {
		for _, vector := range []string{"wide", "hold", "whole"} {
			file, err := os.ReadFile(filepath.Join(vectors, vector, name))
			if err != nil {
				f.Fatal(err)
			}
			if note, err := proof.ParseNote(file); err == nil {
				report, err := pack.ParseReport(note.Text)
				if err != nil {
					f.Fatal(err)
				}
				file, head = note.Text, report.Checkpoint
			}
			f.Add(file)
		}
	}
	f.Add(layout.Named{{1}: true}.Encode())
	f.Fuzz(func(t *testing.T, file []byte) {
		again := file
		if report, err := pack.ParseReport(file); err == nil {
			again = report.Text()
		} else if part, err := layout.OpenPart(file, head); err == nil {
			again = part.Encode()
		} else if named, err := layout.ParseNamed(file); err == nil {
			again = named.Encode()
		} else if basis, err := layout.ParseBasis(file); err == nil {
			_, _ = layout.NewPlan(2, pack.Selection{Hold: "case"}, basis)
			again = basis.Encode()
		}
		if string(again) != string(file) {
			t.Errorf("%q is written as %q", file, again)
		}
	})
}
