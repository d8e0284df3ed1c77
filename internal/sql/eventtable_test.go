package sql

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"graven/internal/engine/vault"
	"graven/internal/format/record/events"
	"graven/internal/sql/sqlstate"
	"graven/internal/testkit/hostile"
)

func (k *kit) putEvents(stream string, hour int, mediaType, lines string) {
	k.t.Helper()
	at := time.Date(2027, 3, 1, hour, 0, 0, 0, time.UTC)
	tx := &vault.Tx{}
	tx.Put((&events.Batch{Stream: stream, Hour: at, Arrived: at}).Key("A"), vault.Bytes([]byte(lines)), vault.PutOptions{Type: mediaType})
	if _, err := k.vault.Commit(k.t.Context(), tx); err != nil {
		k.t.Fatal(err)
	}
}

func TestEventsTable(t *testing.T) {
	t.Parallel()
	k := newKit(t)
	k.putEvents("app", 1, events.MediaType, `{"time":"2027-03-01T01:59:59.9999999Z","user":{"id":"ann"}}`+"\ntext\n\xff\n"+`{"a":"\u0000"}`+"\n")
	k.putEvents("app", 2, events.MediaType, `{"time":"2027-03-01T03:00:00+01:00","user":{"id":"bob"}}`+"\n")
	k.putEvents("app-2", 2, events.MediaType, "other\n")
	k.putEvents("calendar", 2, "text/plain", "no stream")
	k.wants("app|5\napp-2|1", `SELECT stream, count(*) FROM graven.events GROUP BY 1 ORDER BY 1`)
	k.wants(`1|ann|t`+"\n"+`2|\N|t`+"\n"+`3|\N|t`+"\n"+`4|\N|t`, `SELECT number, event #>> '{user,id}', line IS NOT NULL FROM graven.events WHERE stream = 'app' AND time < '2027-03-01 02:00Z' ORDER BY 1`)
	k.wants("bob", `SELECT event -> 'user' ->> 'id' FROM graven.events WHERE event @> '{"user":{"id":"bob"}}'`)
	k.wants("1", `SELECT count(*) FROM graven.events WHERE time = '2027-03-01 01:59:59.999999Z' AND earliest = latest`)
	k.wants("6", `SELECT count(*) FROM graven.events WHERE time BETWEEN '-infinity' AND 'infinity'`)
	k.wants("6", `SELECT count(*) FROM graven.events WHERE stream = 'app' OR time = '2027-03-01 02:00Z'`)
	k.wants("0", `SELECT count(*) FROM graven.events WHERE time > '2028-01-01' AND time < '2027-01-01' AND earliest = latest OR stream = 'a/b'`)

	// A batch without notes may have events of any time, so a query with dates reads it.
	k.putEvents("app", 0, events.MediaType, `{"time":"2027-03-01T02:00:00Z"}`+"\n")
	k.fails(sqlstate.DataCorrupted, `SELECT count(*) FROM graven.events WHERE latest > '2027-03-01 02:00Z'`)
	k.wants("1", `SELECT count(*) FROM graven.events WHERE stream = 'app-2'`)
}

func TestEventsOfOneTimeCanBeSearchedRepeatedly(t *testing.T) {
	t.Parallel()
	k := newKit(t)
	k.putEvents("app", 1, events.MediaType, strings.Repeat(`{"time":"2027-03-01T01:00:00Z"}`+"\n", 3)+`{"time":"2027-03-01T01:00:01Z"}`+"\n")
	k.wants("3", `SELECT sum((SELECT count(*) FROM graven.events WHERE stream = 'app' AND time = '2027-03-01 01:00Z' AND number = g)) FROM generate_series(1, 5) g`)
}

func TestAQueryReadsOnlyTheBatchesOfItsTimes(t *testing.T) {
	t.Parallel()
	k := newKit(t)
	for hour := range 4 { // a query fails if it reads the first or the last
		filed := []int{2, 1, 2, 0}[hour]
		tx, b := &vault.Tx{}, events.Batch{Stream: "app", Hour: eventHour(hour), Arrived: firstEventHour}
		tx.Put(b.Key("A"+b.Notes()), vault.Bytes(fmt.Appendf(nil, "2027-03-01T0%d:00:00Z\n", filed)), vault.PutOptions{Type: events.MediaType})
		if _, err := k.vault.Commit(t.Context(), tx); err != nil {
			t.Fatal(err)
		}
	}
	k.fails(sqlstate.DataCorrupted, `SELECT count(*) FROM graven.events WHERE time < '2027-03-01 02:00Z'`)
	k.fails(sqlstate.DataCorrupted, `SELECT count(*) FROM graven.events WHERE time BETWEEN '2027-03-01 01:00Z' AND '2027-03-01 03:00Z'`)
	k.wants("2", `SELECT count(*) FROM graven.events WHERE time >= '2027-03-01 01:00Z' AND time < '2027-03-01 03:00Z'`)
	k.wants("2", `SELECT count(*) FROM graven.events WHERE latest >= '2027-03-01 01:00Z' AND earliest < '2027-03-01 03:00Z'`)
	k.wants("2", `SELECT count(*) FROM graven.events WHERE earliest >= '2027-03-01 01:00Z' AND latest < '2027-03-01 03:00Z'`)
	k.wants("1", `SELECT count(*) FROM graven.events WHERE stream = $1 AND time BETWEEN $2 AND $2::timestamptz + interval '59 min'`, "app", "2027-03-01 02:00Z")
}

func TestStoredEventsCostAMultipleOfTheirSize(t *testing.T) {
	const size = 200 << 10
	k := newKit(t)
	k.wants("0", `SELECT count(event) FROM graven.events`)
	stream := ""
	for name, line := range hostile.Patterns(size, `{"a":[«0,»0]}`, `{"a":[«{"a":0},»0]}`, `{«"#":0,»"a":0}`, `{"a":[«[[[[[[[[]]]]]]]],»0]}`, `{"a":[«1e99999,»0]}`) {
		stream += "s"
		k.putEvents(stream, 1, events.MediaType, string(line)+"\n")
		for _, condition := range []string{`event ->> 'user' = 'ann'`, `event @> '{"a":[1]}'`, `event ? 'user'`, `event - 'b' = '{}'`} {
			taken := hostile.Allocated(func() { k.wants("0", `SELECT count(*) FROM graven.events WHERE stream = $1 AND `+condition, stream) })
			if taken > 48*size {
				t.Errorf("%s with %s takes %d times its size", name, condition, taken/size)
			}
		}
	}
}

func TestALongRecordSetHasEveryRow(t *testing.T) {
	t.Parallel()
	newKit(t).wants("20000|200010000", `SELECT count(*), sum(a) FROM json_to_recordset($1::json) AS r(a int, b int, c int, d int)`, numberedObjects(20000))
}

func numberedObjects(n int) string {
	objects := make([]string, n)
	for i := range objects {
		objects[i] = fmt.Sprintf(`{"a":%d}`, i+1)
	}
	return "[" + strings.Join(objects, ",") + "]"
}

func TestAnOddPartOfAnEventChangesOnlyItself(t *testing.T) {
	t.Parallel()
	k := newKit(t)
	notices, stream := 0, ""
	k.Notify = func(string, *sqlstate.Error) { notices++ }
	for value, expected := range map[string]string{
		`"a\u0000b"`: "a\ufffdb", `"\ud83d"`: "\ufffd", `"\ude00\ud83d\ud83d\ude00"`: "\ufffd\ufffd😀", "\"Zo\xeb\xff!\"": "Zo\ufffd\ufffd!",
		`"\\u0000\u0000"`: `\u0000` + "\ufffd", `[-1e999999,1e2,true,"\"1e999"]`: `["-1e999999", 100, true, "\"1e999"]`,
	} {
		stream += "s"
		k.putEvents(stream, 1, events.MediaType, `{"time":"2027-03-01T01:00:00Z","v":`+value+`,"user":"ann"}`+"\n")
		k.wants("t|t", `SELECT event ->> 'v' = $2, line LIKE '%ann%' FROM graven.events WHERE stream = $1 AND event ->> 'user' = 'ann'`, stream, expected)
	}
	if notices != 1 {
		t.Errorf("there were %d notices, expected one for the number", notices)
	}
	k.putEvents("text", 1, events.MediaType, "a\x00b\xff\n")
	k.wants("a\ufffdb\ufffd|4", `SELECT line, length(line_bytes) FROM graven.events WHERE stream = 'text'`)
}
