package export

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"

	"golang.org/x/text/unicode/norm"

	"graven/internal/engine/vault"
	"graven/internal/format/proof"
	"graven/internal/format/record"
	"graven/internal/oversight/pack"
	"graven/internal/oversight/pack/layout"
	"graven/internal/oversight/pack/verify"
	"graven/internal/testkit/tally"
)

func (f *fixture) putTyped(key, mediaType string) {
	f.commit(func(tx *vault.Tx) { putIn(tx, record.SpaceUser, key, "text", mediaType) })
}

// fileNames returns the names of the values' files without their numbers.
func (m memory) fileNames() (names []string) {
	for _, e := range m.trail() {
		if e["kind"] == layout.KindKey {
			names = append(names, strings.TrimPrefix(path.Base(e["file"]), e["record"]+"-"+e["op"]))
		}
	}
	return names
}

func TestNamesKeepLettersAndExtensions(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	var expected []string
	for _, c := range []struct{ key, mediaType, name string }{
		{"post/Müller.eml", "", "-post_Müller.eml"},
		{"Mu\u0308ller.XLS", "", "-Mu\u0308ller.xls"},
		{"合同 2024.pdf", "", "-合同_2024.pdf"},
		{"Договор/عقد.msg", "", "-Договор_عقد.msg"},
		{"a.tar.7z", "", "-a.tar.7z"},
		{"map.geojson", "application/json", "-map.geojson"},
		{"scan.final", "application/pdf", "-scan.final.pdf"},
		{"report.2024", "", "-report.2024.txt"},
		{"a.overlongone", "", "-a.overlongone.txt"},
		{"run.EXE", "", "-run.EXE.txt"},
		{"page.svg", "image/svg+xml", "-page.svg.txt"},
		{"a.exe.", "", "-a.exe.txt"},
		{"ä\u202efdp.exe", "", "-ä_fdp.exe.txt"},
		{"ä\u200b\u3164\uff0f\u2215😀b", "", "-ä_b.txt"},
		{"ä\u038db.eml", "", "-b.eml"}, // APFS refuses a character that Unicode has not assigned
		{strings.Repeat("각", 99) + ".dcm", "", "-" + strings.Repeat("각", 20) + ".dcm"},
	} {
		f.putTyped(c.key, c.mediaType)
		expected = append(expected, c.name)
	}
	m, _ := f.export(pack.Selection{}, 0)
	expect(t, "the names", strings.Join(m.fileNames(), "\n"), strings.Join(expected, "\n"))

	for _, forged := range [][2]string{{"run.EXE.txt", "run.exe"}, {"Müller.eml", "Müller.eml.xls"}, {"Müller.eml", "Möller.eml"}} {
		m := m.renaming(func(name string) string { return strings.ReplaceAll(name, forged[0], forged[1]) })
		for _, name := range []string{layout.TrailCSV, layout.TrailJSONL, layout.PageFile(1), layout.Sums} {
			m.set(name, strings.ReplaceAll(m.text(name), forged[0], forged[1]))
		}
		f.reseal(m, nil)
		if _, err := f.verify(m, verify.Options{}); !errors.Is(err, proof.ErrProof) || !strings.Contains(err.Error(), "names the file") {
			t.Errorf("the name %s gives %v", forged[1], err)
		}
	}
}

func (m memory) renaming(rename func(string) string) memory {
	renamed := memory{}
	for name, file := range m {
		renamed[rename(name)] = file
	}
	return renamed
}

func spellingSamples(t *testing.T) *fixture {
	f := newFixture(t)
	for _, key := range []string{"post/Müller.eml", "계약/合同.XLS", "007", "run.exe"} {
		f.put(key, "text")
	}
	f.sql(`CREATE TABLE "Aufträge" (id int PRIMARY KEY, total numeric(8,2), rate float8, "2024" text, day date, late interval, list int[]);
		INSERT INTO "Aufträge" VALUES (-1, -4, -1e-7, '-4', '2024-01-02', '-1 day', '{-1}'), (2, 3.2, '-Infinity', '007', NULL, NULL, NULL),
			(3, NULL, 'NaN', '12 Main Street', NULL, NULL, NULL), (4, 0, 1e20, 'Jan 5', NULL, NULL, NULL)`)
	return f
}

func TestRespelledNames(t *testing.T) {
	t.Parallel()
	f := spellingSamples(t)
	m, _ := f.export(pack.Selection{}, 0)
	mail := m.trail()[0]["file"]
	decomposed := m.renaming(norm.NFD.String)
	converted := m.renaming(strings.NewReplacer("ü", "Ã¼").Replace)
	with := func(m memory, name, content string) memory {
		m = maps.Clone(m)
		m.set(name, content)
		return m
	}
	for _, c := range []struct {
		name     string
		files    memory
		expected error
		says     string
	}{
		{"decomposed", decomposed, nil, ""},
		{"decomposed and changed", with(decomposed, norm.NFD.String(mail), "next"), proof.ErrProof, "was changed"},
		{"decomposed, with another file", with(decomposed, "files/000001/9.txt", ""), proof.ErrProof, "9.txt"},
		{"in both forms", with(m, norm.NFD.String(mail), "next"), proof.ErrProof, "not part of the package"},
		{"escaped by unzip", m.renaming(strings.NewReplacer("ü", "#U00fc", "合", "#U5408").Replace), nil, ""},
		{"escaped as another letter", m.renaming(strings.NewReplacer("ü", "#U00f6").Replace), proof.ErrProof, "missing"},
		{"converted", converted, verify.ErrRenamed, "Ã¼"},
		{"converted and changed", with(converted, layout.Readme, ""), proof.ErrProof, "was changed"},
		{"without its letter", m.renaming(strings.NewReplacer("ü", "ue").Replace), proof.ErrProof, "missing"},
	} {
		_, err := f.verify(c.files, verify.Options{})
		if !errors.Is(err, c.expected) || !strings.Contains(fmt.Sprint(err), c.says) || errors.Is(err, proof.ErrProof) != (c.expected == proof.ErrProof) {
			t.Errorf("%s: the error is %v, expected %v and %q", c.name, err, c.expected, c.says)
		}
	}
}

func TestBothVerifiersSpellAlike(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	pieces := strings.Fields("0 7 12 １ . . , - + / : % $ € ( ) ' = # #N/A e E t T am PM jan Sept may Monday true ſ K a Z _ ü 合 각 eml .eml .XLS .exe .pdf \" ;")
	pieces = append(pieces, " ", "\u00a0", "\u0308", "\u202e", "\ufeff", "\U00020000")
	for seed := range tally.Seeds(uint64(tally.Cases(1, 1, 20))) {
		f, r := newFixture(t), rand.New(rand.NewPCG(seed, 0))
		text := func(most int) (s string) {
			for range 1 + r.IntN(most) {
				s += pieces[r.IntN(len(pieces))]
			}
			return s
		}
		var rows []string
		f.commit(func(tx *vault.Tx) {
			for i := range 600 {
				putIn(tx, record.SpaceUser, fmt.Sprintf("%d/%s", i, text(40)), "v", "")
				rows = append(rows, fmt.Sprintf("('%s', '%s')", strings.ReplaceAll(text(3), "'", "''"), strings.ReplaceAll(text(5), "'", "''")))
			}
			// Every character of the first planes is in some name.
			for first := rune(0x80); first < 0x33000; first += 15 {
				var key []rune
				for r := first; r < first+15; r++ {
					key = append(key, r)
				}
				if inLongRange := first > 0x3500 && first < 0x9f00 || first > 0x10100 && first%0x10000 > 0x100 && first%0x10000 < 0xff00 && first < 0x32300; !inLongRange {
					putIn(tx, record.SpaceUser, fmt.Sprint(first, string(key)), "v", "")
				}
			}
		})
		f.sql("CREATE TABLE t (a text, b text); INSERT INTO t VALUES " + strings.Join(rows, ", "))
		m, _ := f.export(pack.Selection{}, 0)
		for name := range m {
			if decomposed := norm.NFD.String(path.Base(name)); len(decomposed) > 255 {
				t.Errorf("%q has %d bytes on macOS", name, len(decomposed))
			}
		}
	}
}

func TestVersion4Vector(t *testing.T) {
	t.Parallel()
	dir, f := filepath.Join(vectors, "v4"), newFixture(t)
	vkey, err := os.ReadFile(filepath.Join(dir, "log.vkey"))
	f.Must(err)
	v, err := proof.NewVerifier(string(vkey))
	f.Must(err)
	m := readVector(t, filepath.Join(dir, "spelled")).renaming(norm.NFC.String)
	r, err := verify.Package(ctx, fstest.MapFS(m), v, verify.Options{})
	f.Must(err)
	f.page.add(m, string(vkey), verify.Options{}, nil)
	if r.Report.Version != 4 || !strings.Contains(m.text(layout.TrailCSV), ",'007,") {
		t.Errorf("version %d has the trail\n%s", r.Report.Version, m.text(layout.TrailCSV))
	}
	expect(t, "the names", strings.Join(m.fileNames(), " "), "-post_Müller.eml -계약_合同.xls -007.txt -run.exe.txt")
	expect(t, "the table", m.text("tables/1-Aufträge.csv"), `
id,total,rate,'2024,day,late,list
-1,-4.00,-1e-07,'-4,2024-01-02,'-1 days,{-1}
2,3.20,'-Infinity,'007,,,
3,,NaN,12 Main Street,,,
4,0.00,1e+20,'Jan 5,,,
`)
}
