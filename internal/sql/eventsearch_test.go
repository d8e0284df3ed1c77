package sql

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"graven/internal/engine/vault"
	"graven/internal/events/eventfiling"
	"graven/internal/format/record/events"
	"graven/internal/sql/fastpath"
	"graven/internal/sql/sqlstate"
	"graven/internal/testkit/eventgen"
)

var firstEventHour = time.Date(2027, 3, 1, 0, 0, 0, 0, time.UTC)

func (k *kit) fileEvents(stream string, lines ...string) {
	k.t.Helper()
	filer := eventfiling.NewFiler(&events.Stream{Name: stream, Rules: events.Rules{Version: events.Version, Compress: true}}, firstEventHour)
	for _, line := range lines {
		filer.Add([]byte(line))
	}
	tx := &vault.Tx{}
	for _, b := range filer.Finish() {
		tx.Put(b.Key, vault.Bytes(b.Value), vault.PutOptions{Type: b.Type})
	}
	if _, err := k.vault.Commit(k.t.Context(), tx); err != nil {
		k.t.Fatal(err)
	}
}

func eventCondition(g eventgen.Generator, depth int) string {
	quote := func(text string) string { return "'" + strings.ReplaceAll(text, "'", "''") + "'" }
	pattern := func() string {
		letters := []rune(g.Term())
		part := strings.NewReplacer(`\`, `\\`, "%", `\%`).Replace(string(letters[g.IntN(len(letters)/2+1):]))
		return quote(g.Pick("%", "%", "", "_%") + part + g.Pick("%", "%", ""))
	}
	document := func() string {
		text, _ := json.Marshal(g.Term())
		return g.Pick(string(text), string(text), "12345", "1.5", "1e2")
	}
	text := g.Pick("event->>'user'", "event->>'näme'", "event->'req'->>'id'", "event #>> '{req,id}'", "event->>'req'", "event->>'tags'", "event->'tags'->>1", "line")
	switch kind := g.IntN(7 + 3*depth); kind {
	case 0:
		return text + " = " + quote(g.Term())
	case 1:
		return text + " IN (" + quote(g.Term()) + ", " + quote(g.Term()) + g.Pick(")", ", NULL)")
	case 2:
		return text + " = ANY (ARRAY[" + quote(g.Term()) + ", " + quote(g.Term()) + " || ''])"
	case 3:
		return text + " LIKE " + pattern()
	case 4:
		return text + " ILIKE " + pattern()
	case 5:
		return "event @> " + quote(`{"`+g.Pick("user", "User")+`":`+document()+"}")
	case 6:
		return g.Pick("", "", "NOT ") + quote(document()) + " = event->'user'"
	}
	return "(" + eventCondition(g, depth-1) + g.Pick(" AND ", " OR ", " OR ") + eventCondition(g, depth-1) + ")"
}

func TestFastSearchesOfEventsEqualThePlainScan(t *testing.T) {
	t.Parallel()
	g, k := eventgen.New(1), newKit(t)
	for batch := range 40 {
		var lines []string
		for range 1 + g.IntN(12) {
			lines = append(lines, g.Event(firstEventHour.Add(time.Duration(g.IntN(4))*time.Hour), batch%2*8).Line)
		}
		k.fileEvents(g.Pick("a", "b"), lines...)
	}
	paths := []fastpath.Path{fastpath.EventNeedles, fastpath.EventMembers, fastpath.EventsNewestFirst}
	switches := &fastpath.Switches{}
	k.db.fast = switches
	matched := 0
	for range 600 {
		where := " WHERE " + eventCondition(g, 1) + g.Pick("", "", " AND stream = 'a'", " AND stream IN ('a', 'b')", " AND time >= '2027-03-01 01:20Z'")
		where += g.Pick("", " AND event IS NOT NULL AND earliest = latest") // many others are refused
		query := g.Pick(
			"SELECT batch, number, event->'user', event #>> '{tags,0}' FROM graven.events"+where+" ORDER BY 1, 2",
			"SELECT event->>'user', count(*) FROM graven.events"+where+" GROUP BY 1 ORDER BY 1",
			"SELECT e FROM graven.events e"+where+" ORDER BY batch, number",
			"SELECT n, batch, number FROM (VALUES (1), (99)) v (n) LEFT JOIN graven.events ON number = n"+where+" OR batch IS NULL ORDER BY 1, 2, 3",
			"SELECT batch, number FROM (VALUES (1), (2)) v (n) JOIN graven.events ON number = n"+where+" ORDER BY 1, 2",
			fmt.Sprintf("SELECT time FROM graven.events%s ORDER BY time DESC LIMIT %d OFFSET %d", g.Pick(where, ""), 1+g.IntN(90), g.IntN(3)))
		var answers [2][]string
		var refused [2]bool
		for i := range answers {
			for _, p := range paths {
				switches.Off[p] = i == 0
			}
			rows, _, err := run(k.Session, query)
			if refused[i] = sqlstate.Of(err) == sqlstate.DataException; err != nil && !refused[i] {
				t.Fatalf("%s\n%v", query, err)
			} else if !refused[i] {
				answers[i] = rows
			}
		}
		if refused[0] && !refused[1] && strings.Contains(query, "LIMIT") { // the newest events need no older line
			continue
		}
		if !slices.Equal(answers[0], answers[1]) || refused[0] != refused[1] {
			t.Fatalf("%s\nplain: %q\nfast:  %q\nrefused: %v", query, answers[0], answers[1], refused)
		}
		matched += min(len(answers[0]), 1)
	}
	for _, p := range paths {
		if switches.Taken(p) < 50 || matched < 250 {
			t.Errorf("path %d was taken %d times, and %d queries had rows", p, switches.Taken(p), matched)
		}
	}
}

func TestNeedlesKeepUnicodeMatches(t *testing.T) {
	t.Parallel()
	k := newKit(t)
	for _, user := range []string{"ÜBERWEISUNG", "\u212aELVİN", `\u212aELV\u0130N`, "kelvin", "other"} {
		k.fileEvents("a", `{"user":"`+user+`"}`)
	}
	k.must(k.chooseLocale("C.UTF-8"))
	k.db.fast = &fastpath.Switches{}
	for pattern, want := range map[string]string{"%überw%": "1", "kelvin": "3", "\u212aelvİn": "3"} {
		k.wants(want, "SELECT count(*) FROM graven.events WHERE event->>'user' ILIKE $1", pattern)
	}
	if k.db.fast.Taken(fastpath.EventNeedles) == 0 {
		t.Error("no search has used needles")
	}
}

func TestTheNewestEventsNeedOnlyTheirHours(t *testing.T) {
	t.Parallel()
	k := newKit(t)
	for hour := 1; hour < 10; hour++ {
		k.fileEvents([]string{"a", "b"}[hour%2], fmt.Sprintf(`{"time":"2027-03-01T0%d:10:00Z","n":"%[1]d"}`, hour))
	}
	k.putEvents("a", 0, events.MediaType, `{"time":"2027-03-01T09:30:00Z"}`+"\n") // a query fails if it reads this batch
	k.wants("9\n8\n7", `SELECT event ->> 'n' FROM graven.events ORDER BY time DESC LIMIT 3`)
	k.wants("8", `SELECT event ->> 'n' FROM graven.events WHERE stream = $1 ORDER BY time DESC LIMIT $2`, "a", "1")
	k.fails(sqlstate.DataCorrupted, `SELECT time FROM graven.events ORDER BY time DESC LIMIT 10`)
}

func TestAMistypedStreamGetsANotice(t *testing.T) {
	t.Parallel()
	k := newKit(t)
	k.fileEvents("app", `{"time":"2027-03-01T01:00:00Z"}`)
	for condition, expected := range map[string]string{
		`stream = 'apq'`: `the stream "apq" does not exist, or has no events`, `stream = 'app' AND time < '2027-01-01'`: "",
	} {
		var said string
		k.Notify = func(_ string, e *sqlstate.Error) { said += e.Message }
		if k.wants("0", "SELECT count(*) FROM graven.events WHERE "+condition); said != expected {
			t.Errorf("%s says %q, expected %q", condition, said, expected)
		}
	}
}
