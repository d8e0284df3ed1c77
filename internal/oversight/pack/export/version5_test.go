package export

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
	"time"

	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/events/eventlog"
	"graven/internal/events/eventsearch"
	"graven/internal/format/proof"
	"graven/internal/format/record"
	"graven/internal/format/record/events"
	"graven/internal/format/record/retention"
	"graven/internal/oversight/pack"
	"graven/internal/oversight/pack/layout"
	"graven/internal/oversight/pack/verify"
	"graven/internal/testkit/retentiontest"
)

func hourOf(n int) time.Time { return march.Add(time.Duration(n) * time.Hour) }

func hours(from, before int) retention.Dates {
	return retention.Dates{From: hourOf(from), Before: hourOf(before)}
}

// putSpan writes a batch whose one event is ann's, is filed under an hour, and may also have other times. In a stream with
// pointers it gets one.
func (f *fixture) putSpan(name string, hour int, pointed bool, others ...retention.Dates) uint64 {
	b := events.Batch{Stream: "app", Hour: hourOf(hour), Arrived: march, Rules: events.Rules{Version: events.StoredTimes}}
	b.Stored = append(events.Span{hours(hour, hour+1)}, others...).Rounded(time.Hour)
	value := events.AppendStored(nil, []byte("user=ann name="+name), b.Hour, others)
	return f.commit(func(tx *vault.Tx) {
		if pointed && b.Doubtful() {
			p := events.Pointer{Stream: "app", Hour: b.Hour, Arrived: march, Span: b.Stored}
			putIn(tx, record.SpaceUser, string(p.Key(name)), "", events.PointerType)
		}
		putIn(tx, record.SpaceUser, string(b.Key(name+b.Notes())), string(value), b.MediaType(b.Settings))
	})
}

// doubtful returns a stream with every kind of span, a search of its hours 100 and 101, and the records by their events' names.
func doubtful(t *testing.T, pointed bool) (*fixture, pack.Selection, map[string]uint64) {
	f := newFixture(t)
	f.page.off = false
	if pointed {
		_, err := eventlog.Open(ctx, f.Vault, "app", eventlog.Create, retentiontest.By)
		f.Must(err)
	}
	seqs := map[string]uint64{}
	put := func(name string, hour int, others ...retention.Dates) {
		seqs[name] = f.putSpan(name, hour, pointed, others...)
	}
	put("sure", 100)
	put("narrow", 101, hours(100, 101))
	put("own", 101, hours(101, 103))
	put("earlier", 99)
	put("later", 102)
	put("near", 90, hours(80, 101))
	put("again", 90, hours(100, 101))
	put("neighbour", 90)
	put("short", 91, hours(80, 100))
	put("past", 500, retention.Dates{Before: hourOf(500)})
	put("far", 3, retention.Dates{})
	put("elsewhere", 4, hours(102, 900))
	return f, pack.Selection{Events: &events.Query{Stream: "app", From: hourOf(100), Before: hourOf(102), Where: []string{"user=ann"}}}, seqs
}

func namesIn(lines string) string {
	return strings.Join(strings.Fields(strings.ReplaceAll(lines, "user=ann name=", "")), " ")
}

// searched returns the sorted lines that a live search finds.
func (f *fixture) searched(q *events.Query) (sure, possible []string, _ error) {
	source, err := eventlog.Local(f.Vault.View())
	f.Must(err)
	s, err := events.NewSearch(*q)
	if err != nil {
		return nil, nil, err
	}
	_, err = eventsearch.Search(ctx, source, s, func(m *eventsearch.Match) error {
		if line := string(m.Line) + "\n"; m.Possible {
			possible = append(possible, line)
		} else {
			sure = append(sure, line)
		}
		return nil
	})
	slices.Sort(sure)
	slices.Sort(possible)
	return sure, possible, err
}

// agrees requires that the package of a query has what a live search finds, or that both fail.
func (f *fixture) agrees(q events.Query) (matches int, _ error) {
	f.T.Helper()
	sure, possible, failure := f.searched(&q)
	if failure != nil {
		if _, err := Write(ctx, f.Vault, pack.Selection{Events: &q}, memory{}, Options{}); !errors.Is(err, base.ErrInvalid) {
			f.T.Errorf("%v: the search gives %v, but the package %v", &q, failure, err)
		}
		return 0, failure
	}
	m, _ := f.export(pack.Selection{Events: &q}, 0)
	for name, expected := range map[string][]string{layout.Matches: sure, layout.Possible: possible} {
		if got := slices.Sorted(strings.Lines(m.text(name))); !slices.Equal(got, expected) {
			f.T.Errorf("%v: %s has %q, but the search finds %q", &q, name, got, expected)
		}
	}
	return len(sure) + len(possible), nil
}

func TestAPackageSelectsBySpan(t *testing.T) {
	for pointed, omitted := range map[bool]uint64{true: 1, false: 5} {
		f, selection, _ := doubtful(t, pointed)
		for _, selection.WithLog = range []bool{false, true} {
			m, report := f.export(selection, 0)
			expect(t, "the sure matches", namesIn(m.text(layout.Matches)), "sure narrow")
			expect(t, "the possible matches", namesIn(m.text(layout.Possible)), "own near again past far")
			if report.Version != layout.Current || report.Possible != 5 || report.Values != 7 || report.Omitted != omitted {
				t.Errorf("version %d has %+v", report.Version, report.Counts)
			}
			for name := range m {
				for _, other := range []string{"earlier", "later", "neighbour", "short", "elsewhere"} {
					if strings.Contains(m.text(name), "name="+other) {
						t.Errorf("%s discloses the event %q", name, other)
					}
				}
			}
		}
		for _, d := range []retention.Dates{{}, {From: hourOf(102)}, {Before: hourOf(80)}, {Before: hourOf(80).Add(1)}, hours(900, 901), hours(899, 900)} {
			if n, err := f.agrees(events.Query{Stream: "app", From: d.From, Before: d.Before}); n == 0 || err != nil {
				t.Errorf("%v has %d matches and the error %v", d, n, err)
			}
		}
	}
}

func TestAnEarlierPositionHasItsOwnPointers(t *testing.T) {
	f, selection, seqs := doubtful(t, true)
	for at, expected := range map[uint64]string{1: "", seqs["later"]: "own", seqs["near"]: "own near", seqs["past"]: "own near again past"} {
		m, _ := f.export(selection, at)
		expect(t, fmt.Sprint("the possible matches at ", at), namesIn(m.text(layout.Possible)), expected)
	}
}

func TestAPackageHasTheTermsOfASearch(t *testing.T) {
	f := newFixture(t)
	f.putBatch(0, "A", "", "user=ann a=1\n"+`{"user":"ann","x":NaN}`+"\n"+`{"user":"ann","user":"bob"}`+"\nM\xfcller\nsigned in as eve\n"+`{"eventName":"Put"}`+"\n")
	for condition, expected := range map[string]int{"user=ann": 3, "Records.eventName=Put": 1, "user=eve": -1, "user=a*": -1, "user = ann": -1} {
		if n, err := f.agrees(events.Query{Stream: "app", Where: []string{condition}}); (err != nil) != (expected < 0) || n != max(0, expected) {
			t.Errorf("%s has %d matches and the error %v", condition, n, err)
		}
	}
	if n, err := f.agrees(events.Query{Stream: "app", Text: []string{"Müller"}}); n != 1 {
		t.Errorf("Latin-1 has %d matches and the error %v", n, err)
	}
	m, _ := f.export(pack.Selection{Events: &events.Query{Stream: "app", Where: []string{"user=nobody"}}}, 0)
	f.reseal(m, func(r *pack.Report) { r.Selection.Events.Where = []string{"user=eve"} })
	_, err := f.verify(m, verify.Options{})
	refused(t, "no match in a line that has the value", err, "cannot be decided")
}

func withoutRecord(seq uint64) func(*seqSet) {
	return func(wanted *seqSet) { wanted.stretches[seq/stretch][seq%stretch/64] &^= 1 << (seq % 64) }
}

func basisWithout(t *testing.T, text string) func(*writer) {
	return replan(t, func(b layout.Basis) layout.Basis {
		rest := slices.DeleteFunc(slices.Clone(b), func(v layout.Version) bool { return strings.Contains(string(v.Op.Key)+"$", text) })
		if len(rest) != len(b)-1 {
			t.Fatalf("%d of the %d versions of the basis remain without %q", len(rest), len(b), text)
		}
		return rest
	})
}

func TestNoPointerOrDoubtfulBatchCanBeHidden(t *testing.T) {
	for _, pointed := range []bool{true, false} {
		f, selection, seqs := doubtful(t, pointed)
		for _, name := range []string{"own", "near", "again", "neighbour", "short", "past", "far", "elsewhere"} {
			refused(t, "without the record of "+name, f.forge(selection, func(*writer) {}, withoutRecord(seqs[name])), "incomplete")
		}
	}
	f, selection, seqs := doubtful(t, true)
	for _, name := range []string{"past", "far"} {
		hide := basisWithout(t, "-"+name+"_s")
		refused(t, "without the pointer and the batch of "+name, f.forge(selection, hide, withoutRecord(seqs[name])), "incomplete")

		var w *writer // it lists too few hours, and then discloses the pointer
		var honest *layout.Plan
		err := f.forge(selection, func(forger *writer) { w, honest = forger, forger.plan; hide(w) }, func(*seqSet) { w.plan = honest })
		refused(t, "with the pointer, but without the hour of "+name, err, "leads to the batches")
	}
	refused(t, "without the declaration", f.forge(selection, basisWithout(t, "events/app$"), func(*seqSet) {}), "")
}

func TestAStreamCannotClaimToHavePointers(t *testing.T) {
	other, selection, _ := doubtful(t, true)
	w, err := newWriter(ctx, other.Vault, selection, memory{}, Options{})
	other.Must(err)
	f, _, _ := doubtful(t, false)
	declared := replan(t, func(layout.Basis) layout.Basis { return w.basis[:1] })
	refused(t, "the declaration of another vault", f.forge(selection, declared, func(*seqSet) {}), layout.BasisFile)
}

func TestAKeyAmongPointersMustBeOne(t *testing.T) {
	pointer := string((&events.Pointer{Stream: "app", Hour: march, Arrived: march, Span: events.Span{{}}}).Key("A"))
	for words, keys := range map[string][]string{
		"":                    {pointer},
		"not a pointer":       {"events/app/~far/x"},
		"replaced or deleted": {pointer, pointer},
	} {
		f := newFixture(t)
		for _, key := range keys { // before the declaration, after which the vault would refuse them
			f.commit(func(tx *vault.Tx) { putIn(tx, record.SpaceUser, key, "", events.PointerType) })
		}
		declaration := (&events.Stream{Pointers: true}).DeclaredType()
		f.commit(func(tx *vault.Tx) { putIn(tx, record.SpaceSystem, "events/app", "", declaration) })
		_, err := Write(ctx, f.Vault, pack.Selection{Events: &events.Query{Stream: "app", From: hourOf(9)}}, memory{}, Options{})
		if (err == nil) != (words == "") || err != nil && !(errors.Is(err, base.ErrDamaged) && strings.Contains(err.Error(), words)) {
			t.Errorf("the writer gives %v, expected %q", err, words)
		}
	}
}

func TestNoPossibleMatchCanBeLeftOutOrMoved(t *testing.T) {
	f, selection, _ := doubtful(t, true)
	good, _ := f.export(selection, 0)
	sure, possible := slices.Collect(strings.Lines(good.text(layout.Matches))), slices.Collect(strings.Lines(good.text(layout.Possible)))
	for what, c := range map[string]struct {
		sure, possible []string
		count          uint64
		file           string
	}{
		"a possible match left out":  {sure, possible[1:], 4, layout.Possible},
		"a possible match made sure": {slices.Concat(sure, possible[:1]), possible[1:], 4, layout.Matches},
		"a sure match made possible": {sure[:1], slices.Concat(sure[1:], possible), 6, layout.Matches},
		"another count":              {sure, possible, 0, pack.ReportFile},
	} {
		m := maps.Clone(good)
		m.set(layout.Matches, strings.Join(c.sure, ""))
		m.set(layout.Possible, strings.Join(c.possible, ""))
		f.reseal(m, func(r *pack.Report) { r.Possible = c.count })
		_, err := f.verify(m, verify.Options{})
		refused(t, what, err, c.file)
	}
	m := maps.Clone(good)
	delete(m, layout.Possible)
	f.reseal(m, func(r *pack.Report) { r.Possible = 0 })
	_, err := f.verify(m, verify.Options{})
	refused(t, "no file of possible matches", err, layout.Possible)
}

func TestNoDoubtfulBatchCanPassAsOmitted(t *testing.T) {
	f, selection, _ := doubtful(t, false)
	err := f.forge(selection, func(w *writer) { // the ranges are the same, and the batch "near" ends just before these dates
		later := *selection.Events
		later.From = hourOf(101)
		var err error
		w.plan, err = layout.NewPlan(layout.Current, pack.Selection{Events: &later}, w.basis)
		f.Must(err)
	}, func(*seqSet) {})
	refused(t, "a batch without its value", err, layout.TrailJSONL)
}

// These packages are from the writers of their versions, and cannot be written again.
func TestVectorsOfSearches(t *testing.T) {
	f := newFixture(t)
	f.page.off = false
	for name, expected := range map[string]events.Tally{
		"v5/pointers":         {Matches: 7, Possible: 5, Events: 7, Batches: 7},
		"v5/keys":             {Matches: 7, Possible: 5, Events: 7, Batches: 7},
		"../searchpackage/v2": {Matches: 2, Events: 3, Batches: 1},
		"../searchpackage/v4": {Matches: 3, Events: 3, Batches: 1},
	} {
		vkey, err := os.ReadFile(filepath.Join(vectors, name+".vkey"))
		f.Must(err)
		v, err := proof.NewVerifier(string(vkey))
		f.Must(err)
		m := readVector(t, filepath.Join(vectors, name))
		r, err := verify.Package(ctx, fstest.MapFS(m), v, verify.Options{})
		f.Must(err)
		f.page.add(m, string(vkey), verify.Options{}, nil)
		warns := strings.Contains(strings.Join(r.Says, " "), "before 0.6.0")
		if *r.Events != expected || !strings.Contains(name, fmt.Sprint("v", r.Report.Version)) || warns != (r.Report.Version < 5) {
			t.Errorf("%s has version %d and %+v, and says %q", name, r.Report.Version, *r.Events, r.Says)
		}
	}
}
