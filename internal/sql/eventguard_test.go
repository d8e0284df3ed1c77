package sql

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"graven/internal/engine/vault"
	"graven/internal/events/eventlog"
	"graven/internal/format/record"
	"graven/internal/format/record/events"
	"graven/internal/format/record/retention"
	"graven/internal/sql/fastpath"
	"graven/internal/sql/sqlstate"
)

func eventHour(n int) time.Time { return firstEventHour.Add(time.Duration(n) * time.Hour) }

func eventHours(from, before int) retention.Dates {
	return retention.Dates{From: eventHour(from), Before: eventHour(before)}
}

func hourLiteral(n int) string { return eventHour(n).Format("'2006-01-02 15:04:05Z'") }

// declare creates a stream with pointers.
func (k *kit) declare(stream string) {
	k.t.Helper()
	if _, err := eventlog.Open(k.t.Context(), k.vault, stream, eventlog.Create, retention.Change{Actor: "clerk"}); err != nil {
		k.t.Fatal(err)
	}
}

// putSpan writes one event at the start of an hour. It may also have other times, and then gets a pointer if the stream has those.
func (k *kit) putSpan(stream, line string, hour int, others ...retention.Dates) {
	k.t.Helper()
	b := events.Batch{Stream: stream, Hour: eventHour(hour), Arrived: firstEventHour, Rules: events.Rules{Version: events.StoredTimes}}
	b.Stored = append(events.Span{eventHours(hour, hour+1)}, others...).Rounded(time.Hour)
	tx, tag := &vault.Tx{}, fmt.Sprint(k.vault.View().Seq())
	if s, err := eventlog.Find(k.vault, stream); err == nil && s.Pointers && b.Doubtful() {
		p := events.Pointer{Stream: stream, Hour: b.Hour, Arrived: b.Arrived, Span: b.Stored}
		tx.Put(p.Key(tag), vault.Bytes(nil), vault.PutOptions{Type: events.PointerType})
	}
	tx.Put(b.Key(tag+b.Notes()), vault.Bytes(events.AppendStored(nil, []byte(line), b.Hour, others)), vault.PutOptions{Type: b.MediaType(b.Settings)})
	if _, err := k.vault.Commit(k.t.Context(), tx); err != nil {
		k.t.Fatal(err)
	}
}

const refusedQuery = "refused"

// answers checks the result of each query, with its rows on one line.
func (k *kit) answers(format string, expected map[string]string) {
	k.t.Helper()
	for part, want := range expected {
		query := fmt.Sprintf(format, part)
		rows, _, err := run(k.Session, query)
		got := strings.Join(rows, " ")
		if sqlstate.Of(err) == sqlstate.DataException {
			got = refusedQuery
		} else if err != nil {
			got = err.Error()
		}
		if got != want {
			k.t.Errorf("%s\ngives %q, expected %q", query, got, want)
		}
	}
}

func TestEarliestAndLatestAreTheEndsOfASpan(t *testing.T) {
	t.Parallel()
	k := newKit(t)
	k.declare("app")
	k.putSpan("app", "a", 1)
	k.putSpan("app", "b", 2, eventHours(0, 1), eventHours(5, 6))
	k.putSpan("app", "c", 3, retention.Dates{Before: eventHour(3)})
	k.putSpan("app", "d", 4, retention.Dates{})
	k.putEvents("old", 5, events.MediaType, "2027-03-01T05:00:00 e\n")
	k.wants(`a|2027-03-01 01:00:00+00|2027-03-01 01:00:00+00
b|2027-03-01 00:00:00+00|2027-03-01 05:59:59.999999+00
c|-infinity|2027-03-01 03:00:00+00
d|-infinity|infinity
e|2027-02-28 15:00:00+00|2027-03-01 19:00:00+00`, `SELECT right(line, 1), earliest, latest FROM graven.events ORDER BY 1`)
	k.wants("8", `SELECT count(*) FROM (SELECT * FROM graven.events LIMIT 1) e, json_each(to_json(e))`)
}

func TestABoundOnTimeIsRightOrRefused(t *testing.T) {
	t.Parallel()
	for _, pointers := range []bool{true, false} {
		k := newKit(t)
		if pointers {
			k.declare("app")
		}
		k.putSpan("app", `{"n":"sure"}`, 10)
		k.putSpan("app", `{"n":"zones"}`, 50, eventHours(40, 60)) // on 3 March, and perhaps the day before
		k.putSpan("app", `{"n":"two"}`, 300, eventHours(100, 101))
		names := strings.NewReplacer("@40", hourLiteral(40), "@60", hourLiteral(60), "@100", hourLiteral(100), "@101", hourLiteral(101), "@200", hourLiteral(200))
		expand := func(cases map[string]string) map[string]string {
			expanded := map[string]string{}
			for text, want := range cases {
				expanded[names.Replace(text)] = want
			}
			return expanded
		}
		k.answers("SELECT event ->> 'n' FROM graven.events WHERE stream = 'app' AND (%s) ORDER BY time", expand(map[string]string{
			"time < @40":                                                       "sure",
			"time <= @40":                                                      refusedQuery,
			"@40 >= time":                                                      refusedQuery,
			"NOT time > @40":                                                   refusedQuery,
			"time = @40":                                                       refusedQuery,
			"time IN (@40, @200)":                                              refusedQuery,
			"time >= @60":                                                      "two",
			"time >= '2027-03-03 11:59:59Z'":                                   refusedQuery,
			"time < @60":                                                       "sure zones",
			"time < @60 AND time < @40":                                        "sure",
			"time < @100 AND time <= @40":                                      refusedQuery,
			"time BETWEEN @60 AND @100":                                        refusedQuery,
			"time BETWEEN @101 AND @200":                                       "", // in the gap of a span
			"time NOT BETWEEN @40 AND @200":                                    "sure two",
			"time < @40 OR time >= @60":                                        "sure two",
			"time <= @40 OR time >= @60":                                       refusedQuery,
			"time > @200 AND time < @40":                                       "",
			"time < (SELECT @40::timestamptz + interval '1 s')":                refusedQuery,
			"time < now() - (now() - @40) + interval '1 s'":                    refusedQuery,
			"time = (SELECT min(time) FROM graven.events)":                     "sure",
			"time <= @40 AND event ->> 'n' = 'sure'":                           "sure",
			"time <= @40 AND length(line) < 13":                                "sure",
			"time <= @40 AND earliest = latest":                                "sure",
			"time <= @40 AND random() < 2":                                     refusedQuery,
			"time::date = '2027-03-01'":                                        "sure",
			"time::date = '2027-03-02'":                                        refusedQuery,
			"time::date = '2027-03-03'":                                        "zones",
			"time::date IN ('2027-03-01', '2027-03-02')":                       refusedQuery,
			"date_trunc('day', time) = '2027-03-02'":                           refusedQuery,
			"(time AT TIME ZONE 'UTC')::date < '2027-03-03'":                   refusedQuery,
			"@40::timestamptz - time > interval '0'":                           "sure",
			"@40::timestamptz - time >= interval '0'":                          refusedQuery,
			"extract(year FROM time) = 2027":                                   "sure zones two",
			"earliest <= @40":                                                  "sure zones",
			"latest > 'infinity' OR earliest < '-infinity'":                    "",
			"latest < date '9999-01-01' AND earliest > timestamp '2027-03-02'": "zones two",
			"earliest = @100":                                                  "two",
			"latest >= @101 AND earliest < @200":                               "two",
			"latest >= @200 AND earliest < @101":                               "two",
			"earliest >= @40 AND latest < @60":                                 "zones",
			"earliest > @40 AND latest < @60":                                  "",
			"latest >= '2027-03-03 11:59:59Z' AND earliest < @100":             "zones",
			"earliest <= @40 AND coalesce(time, time) <= @40":                  "sure",
		}))
		k.must("CREATE VIEW log AS SELECT * FROM graven.events; CREATE VIEW early AS SELECT line FROM graven.events WHERE time <= " + hourLiteral(40))
		k.answers("SELECT count(*) FROM %s", expand(map[string]string{
			"log WHERE time < @40":  "1",
			"log WHERE time <= @40": refusedQuery,
			"early":                 refusedQuery,
			"(VALUES (@40::timestamptz)) v (at) LEFT JOIN graven.events ON time < at":        "1",
			"(VALUES (@40::timestamptz)) v (at) LEFT JOIN graven.events ON time <= at":       refusedQuery,
			"graven.events a JOIN graven.events b ON a.time = b.time":                        "3",
			"graven.events a JOIN graven.events b ON a.number = b.number WHERE b.time < @40": "3",
			"graven.events a, graven.events b WHERE a.line = b.line AND b.time <= @40":       refusedQuery,
		}))
	}
}

func TestARefusalShowsAConditionThatWorks(t *testing.T) {
	t.Parallel()
	k := newKit(t)
	k.declare("app")
	k.putSpan("app", "sure", 1)
	k.putSpan("app", "unknown", 900, retention.Dates{})
	_, _, err := run(k.Session, "SELECT line FROM graven.events WHERE time >= $1 AND time < $2", "2027-03-01", "2027-04-01")
	const instead = "latest >= '2027-03-01 00:00:00Z' AND earliest < '2027-04-01 00:00:00Z'"
	if e, is := errors.AsType[*sqlstate.Error](err); !is || !strings.Contains(e.Message, instead) || !strings.Contains(e.Detail, "events/app/2027-04-07T12/") {
		t.Fatalf("the query gives %#v", err)
	}
	k.wants("sure\nunknown", "SELECT line FROM graven.events WHERE "+instead+" ORDER BY 1")
}

// TestBoundsAgreeWithTheSpans compares random bounds with the spans that the test has written, with and without a search of the table.
func TestBoundsAgreeWithTheSpans(t *testing.T) {
	t.Parallel()
	k, random := newKit(t), rand.New(rand.NewPCG(1, 2))
	k.db.fast = &fastpath.Switches{}
	k.declare("new")
	type written struct {
		hour int
		span events.Span
	}
	var all []written
	for i := range 24 {
		hour := random.IntN(600)
		other := hour - 150 + random.IntN(300)
		others := [][]retention.Dates{nil, nil, {eventHours(hour-14, hour+15)}, {eventHours(other, other+1)}}[i%4]
		if i == 23 {
			hour, others = 20, []retention.Dates{{Before: eventHour(20)}}
		}
		all = append(all, written{hour, append(events.Span{retention.Instant(eventHour(hour))}, others...)})
		k.putSpan("new", fmt.Sprintf("%02d", i), hour, others...)
		k.putSpan("old", fmt.Sprintf("%02d", i), hour, others...)
	}
	refusals := 0
	for round := range 200 {
		from := random.IntN(700) - 50
		before := from + 1 + random.IntN(40)
		d := eventHours(from, before)
		selected := func(is func(written) bool) string {
			var names []string
			for i, w := range all {
				if is(w) {
					names = append(names, fmt.Sprintf("%02d", i))
				}
			}
			return strings.Join(names, " ")
		}
		byTime := selected(func(w written) bool { return d.Contains(eventHour(w.hour)) })
		if byTime != selected(func(w written) bool { return w.span.Touches(d) }) {
			byTime, refusals = refusedQuery, refusals+1
		}
		bounds := func(lower, upper string) string {
			return lower + " >= " + hourLiteral(from) + " AND " + upper + " < " + hourLiteral(before)
		}
		k.db.fast.Off[fastpath.LedgerSearch] = round%3 == 0
		k.answers("SELECT line FROM graven.events WHERE stream = '"+[]string{"new", "old"}[round%2]+"' AND %s ORDER BY 1", map[string]string{
			bounds("time", "time"):       byTime,
			bounds("latest", "earliest"): selected(func(w written) bool { return w.span.Hull().Overlaps(d) }),
			bounds("earliest", "latest"): selected(func(w written) bool { return events.Span{d}.Covers(w.span) }),
		})
	}
	if refusals < 40 || refusals > 160 {
		t.Errorf("%d of 200 queries had to be refused", refusals)
	}
	newest := slices.MaxFunc(all, func(a, b written) int { return a.hour - b.hour })
	k.wants("t", "SELECT time = "+hourLiteral(newest.hour)+" FROM graven.events WHERE stream = 'new' AND latest >= "+hourLiteral(newest.hour)+" ORDER BY time DESC LIMIT 1")
}

func TestAStreamWithPointersIsNotListedWhole(t *testing.T) {
	t.Parallel()
	k := newKit(t)
	k.putEvents("app", 9, "text/plain", "a query fails if it lists this key")
	k.putSpan("app", "first", 1)
	k.fails(sqlstate.DataCorrupted, "SELECT line FROM graven.events WHERE time < "+hourLiteral(2))
	tx := &vault.Tx{}
	tx.In(record.SpaceSystem)
	tx.Put([]byte("events/app"), vault.Bytes(nil), vault.PutOptions{Type: (&events.Stream{Pointers: true}).DeclaredType()})
	if _, err := k.vault.Commit(t.Context(), tx); err != nil {
		t.Fatal(err)
	}
	k.wants("first", "SELECT line FROM graven.events WHERE time < "+hourLiteral(9))
	k.fails(sqlstate.DataCorrupted, "SELECT line FROM graven.events WHERE time <= "+hourLiteral(9))
}

func TestAConditionOnAFieldFindsALineOrFails(t *testing.T) {
	t.Parallel()
	k := newKit(t)
	k.db.fast = &fastpath.Switches{}
	for _, line := range []string{
		`{"user":"ann","n":12345}`, `{"user":"bob"}`, `{"user":"eve"}`, "user=ann n=12 order=45", "Eve has signed in", `{"user":"Zo\u00eb","x":NaN}`, "{\"user\":\"M\xfcller\",\"for\":\"bob\"}",
	} {
		k.putSpan("app", line, 1)
	}
	k.must("CREATE TABLE suspects (name text); INSERT INTO suspects VALUES ('ann'), ('bob')")
	for _, k.db.fast.Off[fastpath.EventNeedles] = range []bool{true, false} {
		k.answers("SELECT count(*) FROM graven.events WHERE %s", map[string]string{
			"event ->> 'user' = 'bob'":                                     "1",
			"event ->> 'user' = 'ann'":                                     refusedQuery,
			"'ann' = event #>> '{user}'":                                   refusedQuery,
			"event ->> 'user' = 'ann' AND event IS NOT NULL":               "1",
			"event ->> 'user' = 'ann' OR line LIKE '%ann%'":                "2",
			"event ->> 'user' = 'ann' AND stream = 'other'":                "0",
			"event ->> 'user' = 'ann' AND event ->> 'n' = '12345'":         "1",
			"event ->> 'user' IN ('bob', 'cy')":                            "1",
			"event ->> 'user' IN ('bob', 'ann')":                           refusedQuery,
			"event ->> 'user' = ANY ('{bob,ann}')":                         refusedQuery,
			"event ->> 'user' IN (SELECT name FROM suspects)":              refusedQuery,
			"event ->> 'user' IN (SELECT max(name) FROM suspects)":         "1",
			"event ->> 'user' LIKE 'an_'":                                  refusedQuery,
			"event ->> 'user' = 'eve'":                                     "1",
			"event ->> 'user' ILIKE 'eve'":                                 refusedQuery,
			"lower(event ->> 'user') = 'eve'":                              refusedQuery,
			`event @> '{"user":"bob"}'`:                                    "1",
			`event @> '{"user":"Eve"}'`:                                    refusedQuery,
			`event -> 'user' = '"ann"'`:                                    refusedQuery,
			"event ->> 'n' = '12345'":                                      "1",
			"(event ->> 'order')::int = 45":                                refusedQuery,
			"event ->> 'user' = 'Zoë'":                                     refusedQuery,
			"event ->> 'user' = 'Müller'":                                  refusedQuery,
			"event ->> 'user' = 'Möller'":                                  "0",
			"event ->> 'user' = 'Müller' AND strpos(line, chr(65533)) = 0": "0",
			"event ->> 'user' = ''":                                        "0",
			"event ->> 'user' <> 'ann'":                                    "3",
		})
	}
	k.fails(sqlstate.DataException, "SELECT line FROM graven.events WHERE event ->> 'user' = $1", "ann")
	k.wants("1", "SELECT count(*) FROM graven.events WHERE event ->> 'user' = $1", "bob")
}
