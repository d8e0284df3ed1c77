package export

import (
	"bytes"
	"encoding/base64"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
	"time"

	"graven/internal/engine/vault"
	"graven/internal/events/eventfiling"
	"graven/internal/events/eventlog"
	"graven/internal/events/eventsearch"
	"graven/internal/format/proof"
	"graven/internal/format/record/encryption"
	"graven/internal/format/record/events"
	"graven/internal/format/record/retention"
	"graven/internal/maintenance/disposal"
	"graven/internal/maintenance/retentionadmin"
	"graven/internal/oversight/pack"
	"graven/internal/oversight/pack/layout"
	"graven/internal/oversight/pack/verify"
	"graven/internal/testkit/retentiontest"
)

// sharing is a vault whose stream app has a subject field.
type sharing struct {
	*fixture
	stream *events.Stream
}

// longAgo is the first hour of the events. They arrive much later.
var longAgo = time.Date(2019, 3, 1, 0, 0, 0, 0, time.UTC)

func longAgoHours(from, before int) retention.Dates {
	return retention.Dates{From: longAgo.Add(time.Duration(from) * time.Hour), Before: longAgo.Add(time.Duration(before) * time.Hour)}
}

func newSharing(t *testing.T) *sharing {
	f := &sharing{fixture: newFixture(t)}
	f.page.off = false
	f.Class("audit", "none", retention.Governance, true)
	_, err := retentionadmin.New(f.Vault).Bind(ctx, retention.Binding{Class: "audit", Scope: retention.Scope{Kind: retention.OfPrefix, Value: "events/app/"}}, retentiontest.By)
	f.Must(err)
	f.subjectField("user")
	return f
}

func (f *sharing) subjectField(name string) {
	var err error
	f.stream, err = eventlog.Open(ctx, f.Vault, "app", func(s *events.Stream, isNew bool) {
		eventlog.Create(s, isNew)
		s.SubjectField = name
	}, retentiontest.By)
	f.Must(err)
}

// share writes one shared batch, with an event of each user. Its text names the user and the hour.
func (f *sharing) share(hour int, users ...string) uint64 {
	f.T.Helper()
	filer := eventfiling.NewFiler(f.stream, f.Clock.Now())
	for _, user := range users {
		filer.Add(fmt.Appendf(nil, `{"time":%q,"user":%q,"boss":"zoe","text":"<%s%d>"}`, longAgoHours(hour, hour).From.Format(time.RFC3339), user, user, hour))
	}
	batches := filer.Finish()
	if len(batches) != 1 || !events.IsShared(batches[0].Type) {
		f.T.Fatalf("the events have %d batches, expected a shared one", len(batches))
	}
	return f.commit(func(tx *vault.Tx) {
		tx.Put(batches[0].Key, vault.Bytes(batches[0].Value), vault.PutOptions{Type: batches[0].Type})
	})
}

// threeBatches has ann in two of them, and cy is erased.
func threeBatches(t *testing.T) *sharing {
	f := newSharing(t)
	f.share(1, "ann", "bob", "cy", "dee", "ann")
	f.share(2, "bob", "cy", "dee", "eve")
	for i := range 20 { // the markers are then too old
		f.put(fmt.Sprint("other/", i), "")
	}
	f.share(3, "eve", "dee", "bob", "ann")
	f.shred("cy")
	return f
}

func (f *sharing) person(subject string) pack.Selection {
	pseudonym, err := PseudonymOf(f.Vault, subject)
	f.Must(err)
	return pack.Selection{Pseudonym: pseudonym}
}

func (f *sharing) holdDuring(matter string, kind retention.ScopeKind, value string, d retention.Dates) {
	f.T.Helper()
	_, err := retentionadmin.New(f.Vault).PlaceHold(ctx, matter, retention.Scope{Kind: kind, Value: value}.During(d), retentiontest.By)
	f.Must(err)
}

// texts returns those of the events that any file of a package has, sorted and without repeats.
func (m memory) texts() string {
	var found []string
	for name := range m {
		for _, rest := range strings.Split(m.text(name), `"text":"<`)[1:] {
			text, _, _ := strings.Cut(rest, ">")
			found = append(found, text)
		}
	}
	slices.Sort(found)
	return strings.Join(slices.Compact(found), " ")
}

// sharedBatches returns the entries that have a full key.
func (m memory) sharedBatches() []map[string]string {
	return slices.DeleteFunc(m.trail(), func(e map[string]string) bool { return !strings.HasSuffix(e["value_key"], ".key") })
}

func (f *sharing) fullKey(m memory, e map[string]string) encryption.ValueKey {
	key, err := encryption.ParseValueKey(strings.TrimSpace(m.text(e["value_key"])))
	f.Must(err)
	return key
}

const allEvents = "ann1 ann3 bob1 bob2 bob3 dee1 dee2 dee3 eve2 eve3"

func TestEverySelectionHasItsSharedEvents(t *testing.T) {
	t.Parallel()
	f := threeBatches(t)
	whole, _ := f.export(pack.Selection{}, 0)
	f.hold("class", retention.OfClass, "audit")
	f.hold("key", retention.OfKey, whole.sharedBatches()[1]["key"])
	f.hold("two", retention.OfDataSubject, "ann")
	f.hold("two", retention.OfDataSubject, "eve")
	f.hold("mixed", retention.OfDataSubject, "ann")
	f.hold("mixed", retention.OfPrefix, "events/app/2019-03-01T03")
	f.holdDuring("dated", retention.OfDataSubject, "bob", longAgoHours(1, 3))
	f.holdDuring("dated", retention.OfDataSubject, "eve", longAgoHours(3, 4))
	f.hold("dated", retention.OfDataSubject, "ann")
	f.holdDuring("hours", retention.OfPrefix, "events/", longAgoHours(1, 2))
	f.hold("hours", retention.OfDataSubject, "ann")
	ann, today := f.person("ann"), retention.Dates{From: f.Clock.Now().Add(-time.Hour)}
	for name, c := range map[string]struct {
		selection pack.Selection
		texts     string
		erased    uint64
	}{
		"the whole vault":        {pack.Selection{}, allEvents, 2},
		"a prefix":               {prefix("events/app/2019-03-01T01"), "ann1 bob1 dee1", 1},
		"dates":                  {pack.Selection{Dates: today}, allEvents, 2},
		"own dates":              {pack.Selection{Dates: longAgoHours(2, 3), OwnDates: true}, "bob2 dee2 eve2", 1},
		"a search":               {pack.Selection{Events: &events.Query{Stream: "app", Where: []string{"user=ann"}}}, allEvents, 2},
		"a class":                {pack.Selection{Hold: "class"}, allEvents, 2},
		"a key":                  {pack.Selection{Hold: "key"}, "bob2 dee2 eve2", 1},
		"a person":               {ann, "ann1 ann3", 0},
		"an erased person":       {f.person("cy"), "", 2},
		"a person in a prefix":   {pack.Selection{Pseudonym: ann.Pseudonym, Prefix: []byte("events/app/2019-03-01T03")}, "ann3", 0},
		"a person's dates":       {pack.Selection{Pseudonym: ann.Pseudonym, Dates: today}, "ann1 ann3", 0},
		"a person's own dates":   {pack.Selection{Pseudonym: ann.Pseudonym, Dates: longAgoHours(2, 4), OwnDates: true}, "ann3", 0},
		"two persons":            {pack.Selection{Hold: "two"}, "ann1 ann3 eve2 eve3", 0},
		"a person and a prefix":  {pack.Selection{Hold: "mixed"}, "ann1 ann3 bob3 dee3 eve3", 0},
		"persons with dates":     {pack.Selection{Hold: "dated"}, "ann1 ann3 bob1 bob2 eve3", 0},
		"a person and any event": {pack.Selection{Hold: "hours"}, "ann1 ann3 bob1 dee1", 1},
	} {
		for _, c.selection.WithLog = range []bool{false, true} {
			m, report := f.export(c.selection, 0)
			expect(t, name, m.texts(), c.texts)
			says := strings.Contains(strings.Join(report.Notes, " "), fmt.Sprintf("ERASED events, which are empty lines in the files of shared batches: %d.", c.erased))
			if report.Version != layout.Current || report.Erased != c.erased || says != (c.erased > 0) {
				t.Errorf("%s has version %d, %+v and the notes %q", name, report.Version, report.Counts, report.Notes)
			}
		}
	}
}

func TestAPersonsPackageHasNoKeyOfAnother(t *testing.T) {
	t.Parallel()
	f := threeBatches(t)
	whole, _ := f.export(pack.Selection{}, 0)
	m, report := f.export(f.person("ann"), 0)
	var all []byte
	for name, file := range m {
		raw, _ := base64.StdEncoding.DecodeString(strings.TrimSpace(m.text(name))) // that of a key
		all = append(append(all, file.Data...), raw...)
	}
	found := map[bool]int{}
	for _, e := range whole.sharedBatches() {
		key := f.fullKey(whole, e)
		raw, err := base64.StdEncoding.DecodeString(key.Text())
		f.Must(err)
		lines := strings.Split(whole.text(e["file"]), "\n")
		for i, l := range slices.Collect(key.Lines()) {
			if l.Sealed {
				continue
			}
			_, raw, _ = bytes.Cut(raw, append([]byte{1}, l.DataKey[:]...))
			isHers := strings.Contains(lines[i], `"user":"ann"`)
			if found[isHers]++; bytes.Contains(all, raw[:32]) != isHers || bytes.Contains(all, []byte(lines[i])) != isHers {
				t.Errorf("the package is wrong to have, or to lack, the key or the text of %s", lines[i])
			}
		}
	}
	if found[true] != 3 || found[false] != 8 || report.Values != 2 || bytes.Contains(all, []byte("retention/shred/")) {
		t.Errorf("of %v lines, the package has %+v, or tells of another's erasure", found, report.Counts)
	}
}

// A batch with a subject does not count for the persons in another field, so no hold on them keeps it.
func TestALaterSubjectFieldAttachesNoSharedBatch(t *testing.T) {
	f := threeBatches(t)
	f.subjectField("boss")
	f.Put("note", nil, "audit", "zoe")
	f.hold("case", retention.OfDataSubject, "zoe")
	m, _ := f.export(pack.Selection{Hold: "case"}, 0)
	expect(t, "the events", m.texts(), "")
}

func TestASearchPackageCountsErasedEventsAsTheSearchDoes(t *testing.T) {
	t.Parallel()
	f := threeBatches(t)
	f.Lose(func() { f.share(4, "ann", "bob", "dee", "fay") })
	f.WriteOff()
	q := events.Query{Stream: "app", Where: []string{"user=ann"}}
	search, err := events.NewSearch(q)
	f.Must(err)
	source, err := eventlog.Local(f.Vault.View())
	f.Must(err)
	live, err := eventsearch.Search(ctx, source, search, func(*eventsearch.Match) error { return nil })
	f.Must(err)
	m, report := f.export(pack.Selection{Events: &q}, 0)
	r, err := f.verify(m, verify.Options{})
	f.Must(err)
	if *r.Events != live || live.Matches != 4 || live.Erased != 3 || report.Erased != 2 || report.Lost != 1 || !strings.Contains(strings.Join(r.Says, " "), "LOST events") {
		t.Errorf("the search has %+v, and the package %+v, %+v and %q", live, *r.Events, report.Counts, r.Says)
	}
}

func TestAPersonsPackageOutlivesItsSharedBatches(t *testing.T) {
	t.Parallel()
	f := threeBatches(t)
	ann := f.person("ann")
	f.stamp()
	if _, report := f.export(ann, 0); report.Stamped != 2 {
		t.Errorf("with a time stamp, the package has %+v", report.Counts)
	}
	f.Class("audit", "1d", retention.Governance, true)
	f.Clock.Pass(72 * time.Hour)
	f.stamp()
	_, err := retentionadmin.New(f.Vault).Shred(ctx, retention.ShredRequest{Expired: true, Change: retentiontest.By})
	f.Must(err)
	_, err = disposal.RetentionOf(f.Vault).Dispose(ctx, retention.DisposeRequest{Change: retentiontest.By})
	f.Must(err)
	for _, ann.WithLog = range []bool{false, true} {
		if _, report := f.export(ann, 0); report.Entries != 2 || report.Erased != 2 || report.Values != 0 {
			t.Errorf("after their expiry, the package has %+v", report.Counts)
		}
	}
}

func TestABatchWithAllItsLinesFitsAPackage(t *testing.T) {
	t.Parallel()
	f := newSharing(t)
	var users []string
	for i := range encryption.MaxLines {
		users = append(users, fmt.Sprint("user", i/4))
	}
	f.share(1, users...)
	for _, s := range []pack.Selection{prefix("events/"), f.person(users[0])} {
		m, _ := f.export(s, 0)
		if key := m.text(m.sharedBatches()[0]["value_key"]); len(key) < 64<<10 || len(m.text(layout.TrailCSV)) > 2<<10 {
			t.Errorf("the key has %d bytes, and the trail is %.3000q", len(key), m.text(layout.TrailCSV))
		}
	}
}

func TestNoLineOfASharedBatchCanBeForged(t *testing.T) {
	t.Parallel()
	f := threeBatches(t)
	whole, _ := f.export(prefix("events/"), 0)
	hers, _ := f.export(f.person("ann"), 0)
	first := whole.sharedBatches()[0]
	key, plain := f.fullKey(whole, first), whole[first["file"]].Data
	ids := slices.Collect(key.Lines())
	only := func(users ...string) (string, string) {
		text, fewer := key.Only(plain, func(id encryption.KeyID) bool {
			line := strings.Split(string(plain), "\n")[slices.IndexFunc(ids, func(l encryption.Line) bool { return l.DataKey == id })]
			return slices.ContainsFunc(users, func(user string) bool { return strings.Contains(line, "<"+user) })
		})
		return string(text), fewer.Text() + "\n"
	}
	with := func(good memory, text, key string) error {
		m, e := maps.Clone(good), good.sharedBatches()[0]
		m.set(e["file"], text)
		m.set(e["value_key"], key)
		f.reseal(m, nil)
		_, err := f.verify(m, verify.Options{})
		return err
	}
	text, fewer := only("ann", "bob", "dee")
	f.Must(with(whole, text, fewer))
	refused(t, "a changed line", with(whole, strings.Replace(text, "<bob1>", "<bob7>", 1), fewer), "not the plaintext")
	refused(t, "an added line", with(whole, text+"\n", fewer), "not the plaintext")
	refused(t, "a line in place of an erased one", with(whole, strings.Replace(text, "\n\n", "\n{}\n", 1), fewer), "not the plaintext")
	text, fewer = only("ann", "dee")
	refused(t, "a line hidden without an erasure", with(whole, text, fewer), "its event is hidden")

	text, fewer = only("ann")
	f.Must(with(hers, text, fewer))
	text, fewer = only()
	refused(t, "the person's own line hidden", with(hers, text, fewer), "its event is hidden")
	text, fewer = only("ann", "bob")
	refused(t, "another's line as the person's", with(hers, text, fewer), "not selected")

	short := encryption.ValueKey{KeyID: key.KeyID, Salt: key.Salt, Secret: key.Secret}
	sealed, err := short.Decrypt(whole[first["stored"]].Data)
	f.Must(err)
	refused(t, "sealed bytes with the short key", with(whole, string(sealed), short.Text()+"\n"), "not the full key")
}

func TestASharedBatchCannotHideFromAPerson(t *testing.T) {
	t.Parallel()
	f := threeBatches(t)
	s := f.person("ann")
	s.WithLog = true
	good, _ := f.export(s, 0)
	part := good.text(layout.PartFile(1))
	facts := slices.DeleteFunc(slices.Collect(strings.Lines(part)), func(line string) bool { return !strings.HasPrefix(line, "lines ") })
	for what, forged := range map[string]string{
		"no data keys of a batch that is left out": "",
		"the data keys of another batch":           facts[0],
	} {
		m := maps.Clone(good)
		m.set(layout.PartFile(1), strings.Replace(part, facts[1], forged, 1))
		f.reseal(m, nil)
		_, err := f.verify(m, verify.Options{})
		refused(t, what, err, "lacks the data keys")
	}
	m, _ := f.export(pack.Selection{Pseudonym: strings.Repeat("0", 32), WithLog: true}, 0) // it has no entries
	part, _, _ = strings.Cut(m.text(layout.PartFile(1)), "\nlines ")
	m.set(layout.PartFile(1), part+"\n")
	withoutClaims := strings.NewReplacer(",claimed_actor\n", "\n", ",\n", "\n") // the trail as earlier versions have it
	m.set("trail.csv", withoutClaims.Replace(m.text("trail.csv")))
	f.reseal(m, func(r *pack.Report) { r.Version, r.Selection = 2, s })
	_, err := f.verify(m, verify.Options{})
	refused(t, "version 2 without the person's events", err, "lacks the data keys")

	m, _ = f.export(pack.Selection{Prefix: []byte("events/"), WithLog: true}, 0)
	m.set("trail.csv", withoutClaims.Replace(m.text("trail.csv")))
	f.reseal(m, func(r *pack.Report) { r.Version = 4 })
	_, err = f.verify(m, verify.Options{})
	refused(t, "a shared batch in version 4", err, "requires version 5")
}

func TestVectorsOfSharedBatches(t *testing.T) {
	f := newFixture(t)
	f.page.off = false
	for name, expected := range map[string]struct {
		texts  string
		erased uint64
	}{"v5/shared": {allEvents, 2}, "v5/person": {"ann1 ann3", 0}} {
		vkey, err := os.ReadFile(filepath.Join(vectors, name+".vkey"))
		f.Must(err)
		v, err := proof.NewVerifier(string(vkey))
		f.Must(err)
		m := readVector(t, filepath.Join(vectors, name))
		r, err := verify.Package(ctx, fstest.MapFS(m), v, verify.Options{})
		f.Must(err)
		f.page.add(m, string(vkey), verify.Options{}, nil)
		if m.texts() != expected.texts || r.Report.Erased != expected.erased {
			t.Errorf("%s has %q and %+v", name, m.texts(), r.Report.Counts)
		}
	}
}
