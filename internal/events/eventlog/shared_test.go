package eventlog_test

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"graven/internal/engine/base"
	"graven/internal/events/eventfiling"
	"graven/internal/format/record/encryption"
	"graven/internal/format/record/events"
	"graven/internal/format/record/retention"
	"graven/internal/maintenance/check"
	"graven/internal/maintenance/disposal"
	"graven/internal/maintenance/retentionadmin"
	"graven/internal/testkit/retentiontest"
)

// withSubjects returns a stream whose class is encrypted, and whose subject field is user.
func withSubjects(t *testing.T, keep string, requireSubject bool) *fixture {
	f := newFixture(t)
	f.Class("audit", keep, retention.Governance, true)
	binding := retention.Binding{Class: "audit", Scope: retention.Scope{Kind: retention.OfPrefix, Value: "events/app/"}, RequireSubject: requireSubject}
	_, err := retentionadmin.New(f.Vault).Bind(t.Context(), binding, retentiontest.By)
	f.Must(err)
	f.open(&events.Settings{SubjectField: "user"})
	return f
}

func eventsOf(hour, users int) (lines []string) {
	for i := range users {
		lines = append(lines, event(hour, fmt.Sprint("u", i)))
	}
	return lines
}

func (f *fixture) shred(subject string) (*retention.Report, error) {
	return retentionadmin.New(f.Vault).Shred(f.T.Context(), retention.ShredRequest{DataSubject: subject, Expired: subject == "", Change: retentiontest.By})
}

func (f *fixture) check() {
	f.T.Helper()
	f.Must(f.Vault.Publish())
	if r, err := check.Run(f.T.Context(), f.Store, "main", check.Options{}); err != nil || r.Damaged() {
		f.T.Fatalf("the check finds %v: %v", r, err)
	}
}

func TestWhichSubjectsShareABatch(t *testing.T) {
	f := withSubjects(t, "none", false)
	many := func(n int) []string { return slices.Repeat([]string{event(1, "ann")}, n) }
	for name, c := range map[string]struct {
		lines           []string
		batches, shared int
	}{
		"three subjects":        {eventsOf(1, 3), 3, 0},
		"four subjects":         {eventsOf(1, 4), 1, 1},
		"seven events of one":   {append(many(7), eventsOf(1, 4)...), 1, 1},
		"eight events of one":   {append(many(8), eventsOf(1, 4)...), 2, 1},
		"two hours":             {append(eventsOf(1, 4), eventsOf(2, 4)...), 2, 2},
		"an event of nobody":    {append(eventsOf(1, 4), `{"time":"2027-03-01T01:00:00Z"}`), 2, 1},
		"another span":          {append(eventsOf(1, 4), `{"time":"2027-03-01 01:00:00","user":"ann"}`), 3, 1}, // with its pointer
		"as many lines as fit":  {eventsOf(1, encryption.MaxLines), 1, 1},
		"one line more than so": {eventsOf(1, encryption.MaxLines+1), 2, 1},
	} {
		batches := f.file(c.lines...)
		f.Must(f.commit(batches...))
		if shared := len(slices.DeleteFunc(slices.Clone(batches), func(b eventfiling.Batch) bool { return !events.IsShared(b.Type) })); len(batches) != c.batches || shared != c.shared {
			t.Errorf("%s: %d of %d batches are shared, expected %d of %d", name, shared, len(batches), c.shared, c.batches)
		}
	}
	f.check()
}

func TestTheVaultChecksASharedBatch(t *testing.T) {
	f := withSubjects(t, "none", false)
	line := func(text string) []byte {
		return events.AppendStored(nil, []byte(text), time.Date(2027, 3, 1, 1, 0, 0, 0, time.UTC), nil)
	}
	for expected, change := range map[string]func(*eventfiling.Batch){
		"names its data subject":         func(b *eventfiling.Batch) { b.Value = append(b.Value, line(`{}`)...) },
		"must be an event":               func(b *eventfiling.Batch) { b.Value = append(b.Value, '\n') },
		"several data subjects":          func(b *eventfiling.Batch) { b.Value = append(b.Value, line(`{"user":["a","b"]}`)...) },
		"events in a shared batch":       func(b *eventfiling.Batch) { b.Value = bytes.Repeat(line(`{"user":"a"}`), encryption.MaxLines+1) },
		"shared batch of events":         func(b *eventfiling.Batch) { b.Value = line(`{"user":"a","":"` + strings.Repeat("a", 1<<20) + `"}`) },
		"cannot have a data subject of ": func(b *eventfiling.Batch) { b.Subject = "ann" },
	} {
		b := f.file(eventsOf(1, 4)...)[0]
		change(&b)
		if err := f.commit(b); err == nil || !strings.Contains(err.Error(), expected) {
			t.Errorf("expected a refusal with %q: %v", expected, err)
		}
	}
	inClear := f.file(eventsOf(1, 4)...)[0]
	inClear.Key = bytes.Replace(inClear.Key, []byte("/app/"), []byte("/other/"), 1)
	if err := f.commit(inClear); !errors.Is(err, base.ErrInvalid) || !strings.Contains(err.Error(), "is not encrypted") {
		t.Errorf("in a class that does not encrypt: %v", err)
	}
}

func TestALostKeyOfOneLineIsNoErasure(t *testing.T) {
	f := withSubjects(t, "1y", false)
	f.Must(f.commit(f.file(eventsOf(1, 4)...)...))
	f.Lose(func() { f.Must(f.commit(f.file(eventsOf(2, 5)...)...)) })
	if _, _, err := f.search(events.Query{}); !errors.Is(err, retention.ErrNoKey) {
		t.Fatalf("a search without a key: %v", err)
	}
	if r := f.WriteOff(); r.Lost.DataKeys != 1 || r.Lost.Values != 1 || len(r.Rules) == 0 {
		t.Errorf("the write-off is %+v", r)
	}
	if lines, tally, err := f.search(events.Query{}); err != nil || len(lines) != 8 || tally.Erased != 1 {
		t.Errorf("%q, %+v, %v", lines, tally, err)
	}
}

// sharedModel knows which events a vault must keep, and which it must have erased.
type sharedModel struct {
	*fixture
	random  *rand.Rand
	written []*modelEvent
	holds   map[string]func(*modelEvent) bool // by matter
}

type modelEvent struct {
	line, user string
	hour       int
	arrived    time.Time
	erased     bool
}

const modelPeriod = 10 * 24 * time.Hour

func (m *sharedModel) user() string { return fmt.Sprint("u", m.random.IntN(9)) }

func (m *sharedModel) keeps(e *modelEvent) bool {
	for _, selects := range m.holds {
		if selects(e) {
			return true
		}
	}
	return m.Clock.Now().Sub(e.arrived) < modelPeriod
}

func (m *sharedModel) write() {
	var lines []string
	for hour := m.random.IntN(3); len(lines) < 3 || m.random.IntN(8) > 0; {
		e := &modelEvent{user: m.user(), hour: hour, arrived: m.Clock.Now()}
		e.line = strings.Replace(event(hour, e.user), "}", fmt.Sprintf(`,"n":%d}`, len(m.written)), 1)
		m.written, lines = append(m.written, e), append(lines, e.line)
	}
	m.Must(m.commit(m.file(lines...)...))
}

func (m *sharedModel) toggleHold(matter string) {
	r, by := disposal.RetentionOf(m.Vault), retentiontest.By
	if m.holds[matter] != nil {
		_, err := r.ReleaseHold(m.T.Context(), matter, nil, by)
		m.Must(err)
		delete(m.holds, matter)
		return
	}
	user, hour := m.user(), m.random.IntN(3)
	scope := retention.Scope{Kind: retention.OfDataSubject, Value: user}
	m.holds[matter] = func(e *modelEvent) bool { return e.user == user }
	if matter == "hour" {
		scope = retention.Scope{Kind: retention.OfPrefix, Value: fmt.Sprintf("events/app/2027-03-01T%02d", hour)}
		m.holds[matter] = func(e *modelEvent) bool { return e.hour == hour }
	}
	by.Future = true
	_, err := r.PlaceHold(m.T.Context(), matter, scope, by)
	m.Must(err)
}

// erase shreds a subject or what has expired, and compares the report with what a search finds afterwards.
func (m *sharedModel) erase(user string) {
	report, refusal := m.shred(user)
	found, _, err := m.search(events.Query{})
	m.Must(err)
	var destroyed, counted uint64
	blocked := false
	for _, e := range m.written {
		readable := slices.Contains(found, e.line)
		blocked = blocked || e.user == user && !e.erased && m.keeps(e)
		switch {
		case readable == !e.erased && (e.user != user || refusal != nil || !readable):
		case !readable && !m.keeps(e) && (user == "" || e.user == user):
			e.erased, destroyed = true, destroyed+1
		default:
			m.T.Fatalf("after the shred of %q (%v), %+v is readable: %v", user, refusal, e, readable)
		}
	}
	if errors.Is(refusal, retention.ErrRetained) != blocked {
		m.T.Fatalf("the shred of %q gives %v, and its events are kept: %v", user, refusal, blocked)
	}
	for i := 0; refusal == nil && i < len(report.Places); i++ {
		counted += report.Places[i].Events
	}
	if counted != destroyed {
		m.T.Fatalf("the shred of %q has destroyed %d events, and counts %d", user, destroyed, counted)
	}
}

func (m *sharedModel) pass(d time.Duration) {
	m.Clock.Pass(d)
	_, err := retentionadmin.New(m.Vault).ConfirmClock(m.T.Context(), retentiontest.By)
	m.Must(err)
}

func TestSharedBatchesFollowTheRulesOfTheirSubjects(t *testing.T) {
	t.Parallel()
	for seed := range uint64(12) {
		m := &sharedModel{fixture: withSubjects(t, "10d", seed%2 == 0), random: rand.New(rand.NewPCG(seed, 58)), holds: map[string]func(*modelEvent) bool{}}
		m.write()
		for range 60 {
			switch m.random.IntN(10) {
			case 0, 1:
				m.write()
			case 2:
				m.toggleHold([]string{"hour", "one", "two"}[m.random.IntN(3)])
			case 3, 4:
				m.pass(time.Duration(1+m.random.IntN(5)) * 73 * time.Hour)
			case 5:
				for i := range m.random.IntN(20) { // so that markers become too old
					m.Put(fmt.Sprint("other/", i), nil, "", "")
				}
			case 6:
				m.Reopen()
			case 7:
				m.erase("")
			default:
				m.erase(m.user())
			}
		}
		for matter := range m.holds {
			m.toggleHold(matter)
		}
		m.pass(2 * modelPeriod)
		if m.erase(""); slices.ContainsFunc(m.written, func(e *modelEvent) bool { return !e.erased }) {
			t.Errorf("seed %d: some events never expire", seed)
		}
		m.check()
	}
}
