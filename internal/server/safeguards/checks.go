package safeguards

import (
	"slices"
	"strings"
	"time"

	"graven/internal/format/notice"
	"graven/internal/wire/ledgerpb"
)

// The states of a [ledgerpb.Safeguard], besides failing and off.
const working, pending, stale, unknown = "ok", "pending", "stale", "unknown"

// The reasons why a safeguard is unknown or off.
const (
	askLeader  = "the vault's leader does this work; ask that node"
	askServer  = "only the server knows; use --server"
	fromSource = "a mirror relies on its source for this"
)

// check is what was found out about one safeguard. The zero value is one that works.
type check struct {
	state       string // unless it fails or is overdue
	lastSuccess time.Time
	detail      string
	failure     string // without a path, an address or an error text
	cause       string // with them
	overdue     string
	advice      notice.Notice // the detail or the cause, if it suggests commands
	node        string        // that has found this, unless it is this one
}

func (c check) message(kind string) *ledgerpb.Safeguard {
	m := &ledgerpb.Safeguard{Kind: kind, State: c.state, LastSuccess: timeOf(c.lastSuccess), Detail: c.detail, Stale: c.overdue != "", Node: c.node}
	m.Cause = strings.ToValidUTF8(c.cause, "\uFFFD") // it may quote another party, and the message must stay encodable
	m.Commands = notice.Lines(c.advice)
	switch {
	case c.failure != "" && m.Stale:
		m.State, m.Failure = failing, c.overdue+", and "+c.failure
	case c.failure != "":
		m.State, m.Failure = failing, c.failure
	case m.Stale:
		m.State, m.Failure = stale, c.overdue
	case c.state == "":
		m.State = working
	}
	return m
}

func (a *assessment) checks() (all []*ledgerpb.Safeguard) {
	for _, k := range table {
		all = append(all, k.judge(a).message(k.Name))
	}
	return all
}

// unreadable is the result of a check whose notes are there, or may be, but cannot be read.
func unreadable(err error) check {
	return check{failure: "its notes cannot be read", cause: err.Error()}
}

// waitingSince returns the time of the first record after those that are covered, or the zero time if there is none.
func (a *assessment) waitingSince(covered uint64) time.Time {
	w := a.vault.View()
	if covered >= w.Size() {
		return time.Time{}
	}
	var oldest time.Time
	first, err := w.At(covered)
	if err == nil {
		oldest, err = first.Time()
	}
	if err != nil { // the record is damaged, and no younger than the newest one
		return a.status.Time
	}
	return oldest
}

// late reports whether more than two intervals and a margin have passed since a time that is not zero.
func (a *assessment) late(since time.Time, every, margin time.Duration) bool {
	return !since.IsZero() && (a.Now.Sub(since)-margin)/2 > every
}

func latest(times ...time.Time) time.Time { return slices.MaxFunc(times, time.Time.Compare) }

func timeText(t time.Time) string { return t.UTC().Format(time.RFC3339) }

// HideCauses removes the error texts from a report, for a caller who does not administer the vault.
func HideCauses(report *ledgerpb.Safeguards) {
	for _, c := range report.Checks {
		c.Cause = ""
	}
}
