package export

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	"graven/internal/format/proof"
	"graven/internal/format/record/retention"
	"graven/internal/oversight/pack"
	"graven/internal/oversight/pack/layout"
	"graven/internal/oversight/pack/verify"
	"graven/internal/testkit/tally"
)

func refused(t testing.TB, what string, err error, words string) {
	t.Helper()
	verdicts := []error{proof.ErrProof, proof.ErrFormat, proof.ErrSignature, proof.ErrUnknownVersion, proof.ErrOrigin}
	if !slices.ContainsFunc(verdicts, func(v error) bool { return errors.Is(err, v) }) || !strings.Contains(err.Error(), words) {
		t.Errorf("%s gives %v, expected a refusal with %q", what, err, words)
	}
}

// rich fills a vault with something of every kind.
func rich(t testing.TB) *fixture {
	f := newFixture(t)
	f.Class("people", "none", retention.Governance, true)
	f.Class("short", "1d", retention.Governance, false)
	f.put("a/1.txt", "one")
	f.put("a/1.txt", "two")
	f.put("=a/\xff", "<b>")
	f.delete("a/1.txt")
	f.append("", "loose")
	f.Put("a/ann", []byte("secret"), "people", "ann")
	f.Put("a/bob", []byte("erased"), "people", "bob")
	f.Put("a/old", []byte("expired"), "short", "")
	f.sql(`CREATE TABLE t (id int PRIMARY KEY, who text) WITH (class = 'people', data_subject = 'who'); INSERT INTO t VALUES (1, 'ann'), (2, '-cy')`)
	f.shred("bob")
	f.expire("short")
	f.hold("case", retention.OfKey, "a/1.txt")
	f.hold("case", retention.OfDataSubject, "ann")
	f.stamp()
	return f
}

// tamperings returns other contents for a file. nil stands for its removal.
func tamperings(data []byte) map[string][]byte {
	all := map[string][]byte{"longer": append(slices.Clone(data), '\n'), "removed": nil}
	if len(data) > 0 {
		all["changed"] = slices.Clone(data)
		all["changed"][min(len(data)/2, 100)] ^= 1 // not in a cosignature, which this verifier does not ask for
	}
	return all
}

func (m memory) with(name string, content []byte) memory {
	m = maps.Clone(m)
	if m.set(name, string(content)); content == nil {
		delete(m, name)
	}
	return m
}

// isProven reports whether the proofs rule a tampering out. Only the signature binds the page and the README, and a byte of
// a certificate need not matter.
func isProven(what, name string) bool {
	signed := slices.Contains([]string{layout.Page, layout.Readme, layout.Sums, pack.ReportFile, layout.Authorities}, name)
	return !signed && (what != "changed" || !strings.HasSuffix(name, ".ers"))
}

func TestEveryFileIsBound(t *testing.T) {
	tally.FromCI(t)
	f := rich(t)
	good, _ := f.export(pack.Selection{}, 0)
	for name, file := range good {
		for what, content := range tamperings(file.Data) {
			m := good.with(name, content)
			_, err := f.verify(m, verify.Options{})
			refused(t, what+" "+name, err, "")
			if !isProven(what, name) {
				continue
			}
			f.reseal(m, nil)
			_, err = f.verify(m, verify.Options{})
			refused(t, what+" and resealed "+name, err, "")
		}
	}
}

func TestStrayFiles(t *testing.T) {
	f := newFixture(t)
	f.put("a", "b")
	good, _ := f.export(pack.Selection{}, 0)
	value := good.trail()[0]["file"]
	for name, file := range map[string]*fstest.MapFile{
		"extra.txt": {}, "files/000001/9-0-new.txt": {}, "files/000002/x": {}, "proofs/._nothing": {}, "files/x": {},
		"empty": {Mode: fs.ModeDir}, ".DS_Store/x": {}, "Thumbs.db": {Mode: fs.ModeSymlink, Data: []byte(layout.Page)},
		value: {Mode: fs.ModeNamedPipe},
	} {
		m := maps.Clone(good)
		m[name] = file
		_, err := f.verify(m, verify.Options{})
		refused(t, name, err, strings.SplitN(name, "/", 2)[0])
	}
	for _, name := range []string{".~lock.trail.csv#", "files/000001/~$0-a.docx"} {
		m := maps.Clone(good)
		m.set(name, "x")
		_, err := f.verify(m, verify.Options{})
		refused(t, name, err, "while a document is open")
		m.set("files/000001/~added.txt", "x")
		_, err = f.verify(m, verify.Options{})
		refused(t, name+" and another file", err, "~added.txt")
		delete(m, "files/000001/~added.txt")
		m.set(name, strings.Repeat("x", 1025))
		if _, err = f.verify(m, verify.Options{}); err == nil || strings.Contains(err.Error(), "office") {
			t.Errorf("a document with the name %s gives %v", name, err)
		}
	}
	litter := []string{".DS_Store", "._index.html", "files/000001/Thumbs.db", "files/desktop.ini"}
	for _, name := range litter {
		good.set(name, "x")
	}
	if r, err := f.verify(good, verify.Options{}); err != nil || !slices.Equal(r.Ignored, litter) {
		t.Errorf("with litter: %+v, %v", r, err)
	}
}

func TestConvertedLineEndings(t *testing.T) {
	f := newFixture(t)
	f.put("a", "b")
	m, _ := f.export(pack.Selection{}, 0)
	for name := range m {
		m.set(name, strings.ReplaceAll(m.text(name), "\n", "\r\n"))
	}
	_, err := f.verify(m, verify.Options{})
	refused(t, "CRLF", err, "line endings were converted")
}

// replace edits a cell in the CSV file, in the JSON Lines and in the page alike.
func (m memory) replace(t testing.TB, old, new string) {
	t.Helper()
	for _, name := range []string{layout.TrailCSV, layout.TrailJSONL, layout.PageFile(1)} {
		if !strings.Contains(m.text(name), old) {
			t.Fatalf("%s lacks %q", name, old)
		}
		m.set(name, strings.Replace(m.text(name), old, new, 1))
	}
}

func TestEveryColumnIsProven(t *testing.T) {
	f := rich(t)
	good, _ := f.export(pack.Selection{}, 0)
	entries := good.trail()
	first, ann := entries[0], entries[slices.IndexFunc(entries, func(e map[string]string) bool { return e["key"] == "a/ann" })]
	for _, c := range [][3]string{
		{first["time"], "1" + first["time"][1:], "the proofs give"},
		{"clerk", "other", "the proofs give"},
		{"delete", "append", "the proofs give"},
		{"id=1", "id=7", "the proofs give"},
		{"a/1.txt", "a/2.txt", "the proofs give"},
		{"false", "true", "incomplete or was changed"},
		{"true", "false", "incomplete or was changed"},
		{first["sha256"], ann["sha256"], "the proofs give"},
		{"people", "main", "the proofs give"},
		{first["file"], strings.TrimSuffix(first["file"], "txt") + "html", "safe extension"},
		{first["stamped"], "1" + first["stamped"][1:], "the proofs give"},
		{ann["value_key"], ann["value_key"][:60] + strings.Repeat("A", 26) + "==", "plaintext"},
	} {
		m := maps.Clone(good)
		m.replace(t, c[0], c[1])
		f.reseal(m, nil)
		_, err := f.verify(m, verify.Options{})
		refused(t, fmt.Sprintf("%q for %q", c[1], c[0]), err, c[2])
	}

	// A value is withheld as if the shred of another one, or a disposal, had erased it.
	for _, erased := range entries {
		for _, e := range []map[string]string{first, ann} {
			if erased["erased"] == "" {
				continue
			}
			m := maps.Clone(good)
			m.set(layout.TrailJSONL, strings.Replace(m.text(layout.TrailJSONL), `"file":"`+e["file"]+`"`, `"erased":`+erased["erased"], 1))
			f.reseal(m, nil)
			_, err := f.verify(m, verify.Options{})
			refused(t, "a false erasure", err, "erased the value")
		}
	}

	m := maps.Clone(good)
	m[first["evidence"]] = m[ann["evidence"]]
	f.reseal(m, nil)
	_, err := f.verify(m, verify.Options{})
	refused(t, "the evidence of another value", err, "not about this data")

	for _, rows := range []string{"id,who\n1,ann\n", "id,who\n1,ann\n1,ann\n", "id,who\n1,ann\n2,cy\n", "id,whom\n1,ann\n2,'-cy\n"} {
		m := maps.Clone(good)
		m.set("tables/1-t.csv", rows)
		f.reseal(m, func(r *pack.Report) { r.Rows = uint64(strings.Count(rows, "\n") - 1) })
		_, err := f.verify(m, verify.Options{})
		refused(t, fmt.Sprintf("the rows %q", rows), err, "tables")
	}
}

func TestReportIsProven(t *testing.T) {
	f := rich(t)
	good, _ := f.export(prefix("a/"), 0)
	for what, edit := range map[string]func(*pack.Report){
		"a wider prefix":   func(r *pack.Report) { r.Selection.Prefix = []byte("a") },
		"the whole vault":  func(r *pack.Report) { r.Selection = pack.Selection{} },
		"a table":          func(r *pack.Report) { r.Selection.Tables = []string{"t"} },
		"the whole log":    func(r *pack.Report) { r.Selection.WithLog = true },
		"a later position": func(r *pack.Report) { r.Position++ },
		"an early one":     func(r *pack.Report) { r.Position = 9 },
		"another time":     func(r *pack.Report) { r.Time = r.Time.Add(1) },
		"another size":     func(r *pack.Report) { r.Checkpoint.Size++ },
		"a count":          func(r *pack.Report) { r.Keys++ },
		"no parts":         func(r *pack.Report) { r.Parts = 0 },
		"not complete":     func(r *pack.Report) { r.Complete = false },
	} {
		m := maps.Clone(good)
		f.reseal(m, edit)
		_, err := f.verify(m, verify.Options{})
		refused(t, what, err, "")
	}
}

// forge runs the writer with a planted bug, which gives a package that is consistent and signed.
func (f *fixture) forge(s pack.Selection, before func(*writer), between func(*seqSet)) error {
	f.T.Helper()
	m := memory{}
	w, err := newWriter(ctx, f.Vault, s, m, Options{})
	f.Must(err)
	before(w)
	wanted, err := w.writeSelection()
	f.Must(err)
	between(wanted)
	f.Must(w.writeContents(wanted))
	_, err = f.verify(m, verify.Options{})
	return err
}

func TestNoRecordCanBeLeftOut(t *testing.T) {
	f := rich(t)
	for _, s := range []pack.Selection{{}, {Prefix: []byte("a/"), Tables: []string{"t"}}, {Hold: "case", WithLog: true}} {
		good, _ := f.export(s, 0)
		for _, e := range good.trail() {
			err := f.forge(s, func(*writer) {}, func(wanted *seqSet) {
				rest := seqSet{stretches: map[uint64]*[stretch / 64]uint64{}}
				for seq := range wanted.upTo(f.Vault.View().Seq()) {
					if fmt.Sprint(seq) != e["record"] {
						rest.add(seq)
					}
				}
				*wanted = rest
			})
			refused(t, fmt.Sprintf("%v without record %s", s, e["record"]), err, "incomplete")
		}
	}
}

func TestNoKeyTableOrHoldCanBeLeftOut(t *testing.T) {
	f := rich(t)
	for what, c := range map[string]struct {
		selection pack.Selection
		bug       func(*writer)
	}{
		"the deleted first key": {prefix("a/"), func(w *writer) { w.plan.Ranges[0].From = []byte("a/a") }},
		"the last key":          {prefix("a/"), func(w *writer) { w.plan.Ranges[0].To = []byte("a/old") }},
		"a key between lists": {prefix("a/"), func(w *writer) {
			r := w.plan.Ranges[0]
			w.plan.Ranges = []layout.Range{{Space: r.Space, From: r.From, To: []byte("a/ann")}, {Space: r.Space, From: []byte("a/bob"), To: r.To}}
		}},
		"a table": {pack.Selection{}, replan(t, func(b layout.Basis) layout.Basis { return nil })},
		"a hold":  {pack.Selection{Hold: "case"}, replan(t, func(b layout.Basis) layout.Basis { return b[:len(b)-1] })},
	} {
		refused(t, "a package without "+what, f.forge(c.selection, c.bug, func(*seqSet) {}), "proofs/")
	}
}

func replan(t *testing.T, edit func(layout.Basis) layout.Basis) func(*writer) {
	return func(w *writer) {
		var err error
		w.basis = edit(w.basis)
		if w.plan, err = layout.NewPlan(w.plan.Version, w.report.Selection, w.basis); err != nil {
			t.Fatal(err)
		}
		w.plan.Withhold(w.report.Withheld)
	}
}

func TestNoOpOfAWideRecordCanBeLeftOut(t *testing.T) {
	f := newFixture(t)
	seq := f.putMany("k/", 40)
	for _, s := range []pack.Selection{prefix("k/"), {}} {
		m, r := f.export(s, 0)
		part, err := layout.OpenPart(m[layout.PartFile(1)].Data, r.Checkpoint)
		f.Must(err)
		log, err := newLogReader(f.Vault.View())
		f.Must(err)
		wide, err := log.record(seq)
		f.Must(err)
		i := slices.IndexFunc(part.Main.Records, func(r *layout.Record) bool { return r.Seq == seq })
		var numbers []uint64
		for _, op := range part.Main.Records[i].Ops[1:] {
			numbers = append(numbers, op.Number)
		}
		part.Main.Records[i], err = wide.disclose(numbers)
		f.Must(err)
		m.set(layout.PartFile(1), string(part.Encode()))
		delete(m, m.trail()[0]["file"])
		for name, line := range map[string]int{layout.TrailCSV: 1, layout.TrailJSONL: 0, layout.PageFile(1): 1} {
			m.set(name, strings.Join(slices.Delete(slices.Collect(strings.Lines(m.text(name))), line, line+1), ""))
		}
		f.reseal(m, nil)
		_, err = f.verify(m, verify.Options{})
		refused(t, s.String(), err, "incomplete")
	}
}
