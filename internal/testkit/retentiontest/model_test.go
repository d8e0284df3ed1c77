package retentiontest

import (
	"cmp"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"graven/internal/engine/base"
	"graven/internal/format/record/retention"
	"graven/internal/maintenance/check"
	"graven/internal/maintenance/disposal"
	"graven/internal/maintenance/retentionadmin"
	"graven/internal/testkit/tally"
)

// The model knows the true time, which the vault does not, and shares no code with the rule.

const day = 24 * time.Hour

type modelClass struct {
	keep                  time.Duration // below 0: unlimited
	fromEvent, compliance bool
}

type modelValue struct {
	key, class, subject string
	seq                 uint64
	written             time.Time
	erased              bool
	until               time.Time // the latest that the vault has shown in compliance mode
}

type modelHold struct {
	matter string
	scope  retention.Scope
}

type modelEvent struct {
	scope retention.Scope
	seq   uint64
	at    time.Time
}

type model struct {
	*Fixture
	random  *rand.Rand
	classes map[string]modelClass
	values  []*modelValue
	holds   []modelHold
	until   map[retention.Scope]time.Time
	events  []modelEvent
	wrong   time.Duration
	// observed says that the vault has seen the right time since the machine started. Without that, a clock that is a
	// little slow looks like a shorter pause, and no host can tell.
	observed bool
}

func pick[T any](m *model, from ...T) T { return from[m.random.IntN(len(from))] }

func (m *model) className() string { return pick(m, "a", "b", "c") }
func (m *model) subject() string   { return pick(m, "ann", "bob", "cy") }
func (m *model) key() string       { return pick(m, "x/", "y/", "x/z/") + pick(m, "1", "2", "3") }

func (m *model) scope() retention.Scope {
	return pick(m,
		retention.Scope{Kind: retention.OfClass, Value: m.className()}, retention.Scope{Kind: retention.OfDataSubject, Value: m.subject()},
		retention.Scope{Kind: retention.OfKey, Value: m.key()}, retention.Scope{Kind: retention.OfPrefix, Value: pick(m, "x/", "y/", "x/z/", "q")})
}

func covers(s retention.Scope, v *modelValue) bool {
	if s.Kind == retention.OfPrefix {
		return strings.HasPrefix(v.key, s.Value)
	}
	return s.Value == map[retention.ScopeKind]string{retention.OfClass: v.class, retention.OfDataSubject: v.subject, retention.OfKey: v.key}[s.Kind]
}

// keeps says why a value must be kept at the true time, or returns "".
func (m *model) keeps(v *modelValue) string {
	now, c := m.Clock.Real(), m.classes[v.class]
	for _, h := range m.holds {
		if covers(h.scope, v) {
			return fmt.Sprint("the hold ", h)
		}
	}
	for s, until := range m.until {
		if covers(s, v) && now.Before(until) {
			return fmt.Sprint("the extension of ", s)
		}
	}
	start := v.written
	if c.fromEvent {
		first := slices.IndexFunc(m.events, func(e modelEvent) bool { return e.seq > v.seq && covers(e.scope, v) })
		if first < 0 {
			return "a period that waits for its event"
		}
		start = m.events[first].at
	}
	if c.keep < 0 || now.Before(start.Add(c.keep)) {
		return fmt.Sprintf("the period %+v from %v", c, start)
	}
	return ""
}

// accepted reports whether a command took effect. It may be refused, but must not fail.
func (m *model) accepted(_ uint64, err error) bool {
	m.T.Helper()
	if err != nil && !slices.ContainsFunc([]error{base.ErrDenied, base.ErrConflict, base.ErrNotFound, base.ErrInvalid}, func(e error) bool { return errors.Is(err, e) }) {
		m.T.Fatal(err)
	}
	m.observed = m.observed || err == nil && m.wrong == 0 && len(check.Warnings(m.Vault)) <= 1 // that of the keyring
	return err == nil
}

func (m *model) setClass(name string) {
	c := modelClass{keep: pick(m, 0, time.Hour, day, day, 5*day, 40*day, 40*day, -1), fromEvent: m.random.IntN(6) == 0, compliance: m.random.IntN(3) == 0}
	rules := retention.Class{Name: name, Keep: retention.Period{Seconds: int64(c.keep / time.Second), Unlimited: c.keep < 0}, FromEvent: c.fromEvent, Mode: retention.Governance, Encrypt: true}
	if c.compliance {
		rules.Mode = retention.Compliance
	}
	by := By
	by.Override = m.random.IntN(2) == 0
	if !m.accepted(retentionadmin.New(m.Vault).SetClass(m.T.Context(), rules, by)) {
		return
	}
	old, existed := m.classes[name]
	weaker := c.keep >= 0 && (old.keep < 0 || c.keep < old.keep || old.fromEvent && !c.fromEvent) || old.compliance && !c.compliance
	if existed && weaker && (old.compliance || !by.Override) {
		m.T.Fatalf("class %s went from %+v to %+v, with override %v", name, old, c, by.Override)
	}
	m.classes[name] = c
}

func (m *model) put() {
	v := &modelValue{key: m.key(), class: m.className(), subject: pick(m, "", m.subject(), m.subject()), written: m.Clock.Real()}
	r, err := m.TryPut(v.key, []byte(v.key), v.class, v.subject)
	for _, previous := range slices.Backward(m.values) {
		if previous.key == v.key {
			v.subject = cmp.Or(v.subject, previous.subject)
			break
		}
	}
	if m.accepted(0, err) {
		v.seq, m.values = r.Seq, append(m.values, v)
	}
}

func (m *model) event(s retention.Scope) {
	if seq, err := disposal.RetentionOf(m.Vault).Event(m.T.Context(), s, By); m.accepted(seq, err) {
		m.events = append(m.events, modelEvent{s, seq, m.Clock.Real()})
	}
}

func (m *model) setClock(wrong time.Duration) {
	m.wrong = wrong
	m.Clock.SetWrong(wrong)
}

func (m *model) step() {
	ctx, r := m.T.Context(), disposal.RetentionOf(m.Vault)
	switch n := m.random.IntN(100); {
	case n < 25:
		m.put()
	case n < 30:
		m.setClass(m.className())
	case n < 35:
		if h := (modelHold{pick(m, "one", "two"), m.scope()}); m.accepted(r.PlaceHold(ctx, h.matter, h.scope, By)) {
			m.holds = append(m.holds, h)
		}
	case n < 41:
		if matter := pick(m, "one", "two"); m.accepted(r.ReleaseHold(ctx, matter, nil, By)) {
			m.holds = slices.DeleteFunc(m.holds, func(h modelHold) bool { return h.matter == matter })
		}
	case n < 44:
		if s, until := m.scope(), m.Clock.Real().Add(pick(m, day, 3*day, 20*day)); m.accepted(r.Extend(ctx, s, until, By)) {
			if until.Before(m.until[s]) {
				m.T.Fatalf("the extension of %v went from %v to %v", s, m.until[s], until)
			}
			m.until[s] = until
		}
	case n < 47:
		m.event(m.scope())
	case n < 61:
		m.Clock.Pass(pick(m, time.Second, 50*time.Minute, time.Hour, 23*time.Hour, 3*day, 30*day))
	case n < 66:
		m.setClock(pick(m, 2*time.Hour, 10*day, 80*day, 50*year, -50*year))
		if m.observed && m.random.IntN(3) == 0 {
			m.setClock(pick(m, -2*time.Hour, -10*day))
		}
	case n < 73:
		m.setClock(0)
	case n < 75:
		m.Clock.Reboot()
		if m.observed = false; m.wrong < 0 {
			m.setClock(-50 * year) // the battery of the clock is empty
		}
		fallthrough
	case n < 77:
		m.Reopen()
	case n < 82:
		if m.wrong == 0 { // an operator looks at the clock first
			m.accepted(r.ConfirmClock(ctx, By))
		}
	default:
		subject := pick(m, "", m.subject())
		_, err := r.Shred(ctx, retention.ShredRequest{DataSubject: subject, Expired: subject == "", Partial: m.random.IntN(2) == 0, Change: By})
		observed := m.observed
		m.accepted(0, err)
		m.observed = observed // a shred may write nothing
		m.examine()
	}
}

// examine reads every value, and compares what is gone with the model.
func (m *model) examine() {
	shown := map[uint64]retention.Version{}
	for _, v := range m.values {
		w, err := m.Vault.View().At(v.seq)
		m.Must(err)
		got, err := Get(w, v.key)
		switch gone := errors.Is(err, retention.ErrErased); {
		case gone && !v.erased:
			if why := m.keeps(v); why != "" {
				m.T.Fatalf("at %v, with the clock %v off, %+v was destroyed in spite of %s", m.Clock.Real(), m.wrong, v, why)
			}
			v.erased = true
		case gone != v.erased, !gone && string(got) != v.key:
			m.T.Fatalf("%+v reads as %q, %v", v, got, err)
		}
		if v.erased || !m.classes[v.class].compliance {
			continue
		}
		if _, known := shown[v.seq]; !known {
			versions, err := retentionadmin.New(m.Vault).Show(m.T.Context(), []byte(v.key))
			m.Must(err)
			for _, version := range versions {
				shown[version.Seq] = version
			}
		}
		if until := shown[v.seq].Until; !until.IsZero() {
			if until.Before(v.until) {
				m.T.Fatalf("%+v is now kept only until %v", v, until)
			}
			v.until = until
		}
	}
}

// expireAll ends everything that can end, and requires that it is then destroyed.
func (m *model) expireAll() {
	ctx, r := m.T.Context(), disposal.RetentionOf(m.Vault)
	m.setClock(0)
	for range 2 {
		m.Clock.Pass(200 * day)
		_, err := r.ConfirmClock(ctx, By)
		m.Must(err)
		m.event(retention.Scope{Kind: retention.OfPrefix})
	}
	m.accepted(r.ReleaseHold(ctx, "one", nil, By))
	m.accepted(r.ReleaseHold(ctx, "two", nil, By))
	m.holds = nil
	_, err := m.shred("")
	m.Must(err)
	m.examine()
	for _, v := range m.values {
		if c := m.classes[v.class]; !v.erased && (c.keep > 0 || c.fromEvent) {
			m.T.Fatalf("%+v of class %+v never expires", v, c)
		}
	}
}

// TestRandomCommandsAndClocks runs random commands under a clock that jumps. Nothing under retention or a hold may be
// destroyed by the true time, and the dates of compliance mode may only grow.
func TestRandomCommandsAndClocks(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	histories, early := tally.RareCases(15, 30, 60, 2000), 0
	for seed := range tally.Seeds(histories) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			m := &model{
				Fixture: New(t, base.Options{}), random: rand.New(rand.NewPCG(uint64(seed), 36)),
				classes: map[string]modelClass{}, until: map[retention.Scope]time.Time{},
			}
			for _, name := range []string{"a", "b", "c"} {
				m.setClass(name)
			}
			for range 150 {
				m.step()
			}
			for _, v := range m.values {
				if v.erased {
					early++
				}
			}
			m.expireAll()
			m.check()
		})
	}
	if early < 2*histories {
		t.Errorf("random commands destroyed only %d values in %d histories, which shows too little", early, histories)
	}
	tally.Add(t, tally.Histories, histories)
}
