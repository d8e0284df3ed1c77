package safeguards

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"graven/internal/engine/base"
	"graven/internal/format/record/stamping"
	"graven/internal/testkit/retentiontest"
	"graven/internal/wire/ledgerpb"
)

const day = 24 * time.Hour

func checkIn(report *ledgerpb.Safeguards, kind string) *ledgerpb.Safeguard {
	return report.Checks[slices.IndexFunc(report.Checks, func(c *ledgerpb.Safeguard) bool { return c.Kind == kind })]
}

func TestOnlyLongLivedGrantsBecomeStale(t *testing.T) {
	f := retentiontest.New(t, base.Options{})
	now := f.Clock.Now()
	for _, c := range []struct {
		life, left time.Duration
		state      string
		mentioned  bool
	}{
		{time.Hour, time.Minute, working, true},
		{30 * day, time.Hour, working, true},
		{90 * day, 31 * day, working, false},
		{90 * day, 10 * day, working, true},
		{90 * day, 9 * day, stale, true},
		{90 * day, -time.Second, working, false},
		{730 * day, 31 * day, working, false},
		{730 * day, 30 * day, stale, true},
	} {
		grant := Grant{Actor: "ann", Granted: now.Add(c.left - c.life), Expires: now.Add(c.left)}
		report := Assess(f.Vault, Situation{Now: now, Served: true, Remote: true, Grants: []Grant{grant}})
		got := checkIn(report, "grants")
		mentioned := strings.Contains(got.Detail+got.Failure, timeText(grant.Expires))
		if got.State != c.state || mentioned != c.mentioned || strings.Contains(got.Cause, "ann") != (c.state == stale) {
			t.Errorf("%v left of %v: %v", c.left, c.life, got)
		}
		if HideCauses(report); strings.Contains(got.String(), `ann`) {
			t.Errorf("every reader of the log learns the actor: %v", got)
		}
	}
}

func TestEvidenceIsStaleThirtyDaysAhead(t *testing.T) {
	f := retentiontest.New(t, base.Options{})
	s := justStarted(f.Clock.Now())
	s.Stamps.Waiting, s.Stamps.Newest = time.Time{}, &stamping.Stamp{}
	for left, want := range map[time.Duration]string{31 * day: working, 30 * day: stale, -day: stale} {
		s.Stamps.Expires = s.Now.Add(left)
		expect(t, fmt.Sprint(left), checkIn(Assess(f.Vault, s), timestamp).State, want)
	}
}

func TestWhatOnlyAServerKnows(t *testing.T) {
	f := retentiontest.New(t, base.Options{})
	down := &Attempts{Err: errors.New("down")}
	for want, s := range map[string]Situation{
		"off off off off":                 {},
		"unknown unknown unknown off":     {Served: true},
		"unknown unknown unknown unknown": {Served: true, Cluster: true},
		"ok off off off":                  {Served: true, Remote: true},
		"ok pending pending pending":      {Served: true, Remote: true, Eviction: &Attempts{}, Provider: &Attempts{}, Peers: &Peers{}},
		"ok failing failing failing":      {Served: true, Remote: true, Eviction: down, Provider: down, Peers: &Peers{Silent: []string{"b"}}},
	} {
		var states []string
		for _, kind := range []string{"grants", "eviction", "sign_in", "peers"} {
			states = append(states, checkIn(Assess(f.Vault, s), kind).State)
		}
		expect(t, fmt.Sprintf("%+v", s), strings.Join(states, " "), want)
	}
}
