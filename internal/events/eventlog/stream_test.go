package eventlog_test

import (
	"bytes"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/events/eventfiling"
	"graven/internal/events/eventlog"
	"graven/internal/events/eventsearch"
	"graven/internal/format/record"
	"graven/internal/format/record/events"
	"graven/internal/format/record/retention"
	"graven/internal/maintenance/retentionadmin"
	"graven/internal/testkit/retentiontest"
)

type fixture struct {
	*retentiontest.Fixture
	stream *events.Stream
}

func newFixture(t *testing.T) *fixture {
	return &fixture{retentiontest.New(t, base.Options{}), &events.Stream{Name: "app"}}
}

func (f *fixture) open(settings *events.Settings) {
	f.T.Helper()
	var err error
	f.stream, err = eventlog.Open(f.T.Context(), f.Vault, "app", func(s *events.Stream, isNew bool) {
		eventlog.Create(s, isNew)
		if settings != nil {
			s.Settings = *settings
		}
	}, retentiontest.By)
	f.Must(err)
}

func (f *fixture) file(lines ...string) []eventfiling.Batch {
	filer := eventfiling.NewFiler(f.stream, time.Now())
	for _, line := range lines {
		filer.Add([]byte(line))
	}
	return filer.Finish()
}

func (f *fixture) commit(batches ...eventfiling.Batch) error {
	tx := &vault.Tx{}
	for _, b := range batches {
		content, err := f.Vault.StageKey(f.T.Context(), bytes.NewReader(b.Value), "", b.Key)
		f.Must(err)
		defer content.Discard()
		if b.Subject != "" {
			content = content.Encrypted("", b.Subject)
		}
		tx.Put(b.Key, content, vault.PutOptions{Type: b.Type})
	}
	_, err := f.Vault.Commit(f.T.Context(), tx)
	return err
}

func (f *fixture) delete(key []byte) error {
	tx := &vault.Tx{}
	tx.Delete(key, vault.DeleteOptions{})
	_, err := f.Vault.CommitAsync(f.T.Context(), tx)()
	return err
}

func (f *fixture) search(q events.Query) (lines []string, tally events.Tally, err error) {
	q.Stream = "app"
	search, err := events.NewSearch(q)
	f.Must(err)
	from, err := eventlog.Local(f.Vault.View())
	f.Must(err)
	tally, err = eventsearch.Search(f.T.Context(), from, search, func(m *eventsearch.Match) error {
		lines = append(lines, string(m.Line))
		return nil
	})
	return lines, tally, eventlog.Classify(err)
}

func event(hour int, user string) string {
	return fmt.Sprintf(`{"time":%q,"user":%q}`, time.Date(2027, 3, 1, hour, 30, 0, 0, time.UTC).Format(time.RFC3339), user)
}

func TestAStreamTakesOnlyCorrectBatches(t *testing.T) {
	f := newFixture(t)
	f.Class("audit", "none", retention.Governance, true)
	_, err := retentionadmin.New(f.Vault).Bind(t.Context(), retention.Binding{Class: "audit", Scope: retention.Scope{Kind: retention.OfPrefix, Value: "events/app/"}}, retentiontest.By)
	f.Must(err)
	f.open(&events.Settings{SubjectField: "user"})
	large := strings.Replace(event(1, "ann"), "}", `,"pad":"`+strings.Repeat("x", 300<<10)+`"}`, 1)
	stored := f.file(event(1, "ann"), large)
	f.Must(f.commit(stored...))
	for name, change := range map[string]func(*eventfiling.Batch){
		"another hour":    func(b *eventfiling.Batch) { b.Value = append(b.Value, event(2, "ann")+"\n"...) },
		"another subject": func(b *eventfiling.Batch) { b.Subject = "bob" },
		"no subject":      func(b *eventfiling.Batch) { b.Subject = "" },
		"another key":     func(b *eventfiling.Batch) { b.Key = []byte("events/app/notes") },
		"a second time":   func(b *eventfiling.Batch) { b.Key = stored[0].Key },
	} {
		for _, line := range []string{event(1, "ann"), large} {
			b := f.file(line)[0]
			change(&b)
			if err := f.commit(b); !errors.Is(err, base.ErrDenied) {
				t.Errorf("a batch of %d bytes with %s: %v", len(b.Value), name, err)
			}
		}
	}
	if err := f.delete(stored[0].Key); !errors.Is(err, base.ErrDenied) {
		t.Errorf("a delete: %v", err)
	}
	hide := &vault.Tx{} // as S3 deletes a version, if the policy's write-once rule was lifted
	hide.In(record.SpaceHidden)
	hide.Put([]byte(retention.VersionScope(stored[0].Key, 1).Value), vault.Bytes(nil), vault.PutOptions{})
	if _, err := f.Vault.CommitAsync(t.Context(), hide)(); !errors.Is(err, base.ErrDenied) || !strings.Contains(err.Error(), "cannot be deleted") {
		t.Errorf("a delete of the version: %v", err)
	}
	f.stream.SubjectField = ""
	if err := f.commit(f.file(event(1, "ann"))...); !errors.Is(err, base.ErrConflict) {
		t.Errorf("a batch with earlier settings: %v", err)
	}
	if lines, _, err := f.search(events.Query{}); err != nil || len(lines) != 2 || lines[1] != large {
		t.Errorf("the stream has %d events, %v", len(lines), err)
	}
}

func TestOtherDataUnderThePrefixStaysWritable(t *testing.T) {
	f := newFixture(t)
	f.Put("events/calendar/today", []byte("1"), "", "")
	f.open(nil)
	f.Put("events/calendar/today", []byte("2"), "", "")
	f.Put("events/app", []byte("2"), "", "")
	if _, err := eventlog.Open(t.Context(), f.Vault, "calendar", eventlog.Create, retentiontest.By); !errors.Is(err, base.ErrDenied) {
		t.Errorf("a stream over other data: %v", err)
	}
	f.Must(f.delete([]byte("events/calendar/today")))
}

// Without a declaration the vault checks nothing, like a server that lies.
func TestASearchRefusesAStreamThatBreaksTheRules(t *testing.T) {
	for name, breach := range map[string]func(*fixture, eventfiling.Batch) error{
		"misfiled": func(f *fixture, b eventfiling.Batch) error {
			return f.commit(eventfiling.Batch{Key: append(b.Key, 'x'), Value: []byte(event(2, "eve") + "\n")})
		},
		"shared in clear text": func(f *fixture, b eventfiling.Batch) error {
			key := bytes.Replace(b.Key, []byte("_u0y0z0"), []byte("_s0~2"), 1)
			return f.commit(eventfiling.Batch{Key: key, Value: []byte("\n"), Type: `application/vnd.graven.events.v4; subject="user"; shared=1`})
		},
		"replaced": func(f *fixture, b eventfiling.Batch) error { return f.commit(b) },
		"deleted":  func(f *fixture, b eventfiling.Batch) error { return f.delete(b.Key) },
	} {
		f := newFixture(t)
		batches := f.file(event(1, "ann"), event(3, "bob"))
		f.Must(errors.Join(f.commit(batches...), breach(f, batches[0])))
		if _, _, err := f.search(events.Query{}); !errors.Is(err, events.ErrMisfiled) || !errors.Is(err, base.ErrDamaged) {
			t.Errorf("%s: %v", name, err)
		}
		if _, _, err := f.search(events.Query{From: time.Date(2027, 3, 1, 3, 0, 0, 0, time.UTC)}); !errors.Is(err, events.ErrMisfiled) {
			t.Errorf("%s: a search of another hour, for which the key may have had a doubt: %v", name, err)
		}
	}
}

func TestASearchReadsEveryPageInOrder(t *testing.T) {
	f := newFixture(t)
	f.open(nil)
	var written []string
	for hour := range 2500 {
		written = append(written, event(hour, "ann"))
	}
	f.Must(f.commit(f.file(written...)...))
	if lines, tally, err := f.search(events.Query{}); err != nil || strings.Join(lines, "") != strings.Join(written, "") || tally.Batches != 2500 {
		t.Errorf("%d events in %+v, %v", len(lines), tally, err)
	}
	after := f.Vault.View().Seq()
	f.Must(f.commit(f.file(event(3000, "new"), event(1, "late"))...))
	search, _ := events.NewSearch(events.Query{Stream: "app"})
	from, _ := eventlog.Local(f.Vault.View())
	var users string
	_, _, err := eventsearch.SearchAfter(t.Context(), from, search, eventsearch.Span{After: after, Batches: 2}, func(m *eventsearch.Match) error {
		users += m.Subject("user")
		return nil
	})
	if users != "latenew" || err != nil {
		t.Errorf("the new events are those of %q, %v", users, err)
	}
}
