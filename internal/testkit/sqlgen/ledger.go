package sqlgen

import (
	"fmt"
	"strings"
	"time"

	"graven/internal/format/record/events"
)

// Put is a value that is written without SQL.
type Put struct{ Key, Value, Type string }

// fillLedger returns some keys and batches of events, and a statement that gives PostgreSQL the same rows.
func (g *generator) fillLedger() (puts []Put, postgres string) {
	postgres = `CREATE SCHEMA graven; CREATE TABLE graven.keys (key text, size bigint);
		CREATE TABLE graven.events (time timestamptz, stream text, event jsonb, number bigint); `
	for i := range 5 {
		hour := time.Date(2024, 3, 30, 23+g.IntN(3), 0, 0, 0, time.UTC)
		batch, lines := events.Batch{Stream: pick(g, "a", "ab", "b"), Hour: hour, Arrived: hour}, ""
		for number := range 1 + g.IntN(3) {
			at := hour.Add(pick(g, 0, 30*time.Minute, time.Hour-time.Microsecond)).Format(time.RFC3339Nano)
			line := fmt.Sprintf(`{"time":%q,"k":%s}`, at, *g.value("jsonb", 0))
			lines += line + "\n"
			postgres += fmt.Sprintf("INSERT INTO graven.events VALUES ('%s', '%s', '%s', %d); ", at, batch.Stream, line, number+1)
		}
		puts = append(puts, Put{string(batch.Key(fmt.Sprint("B", i))), lines, events.MediaType})
	}
	for _, key := range []string{"1", "a", "a ", "ab", "é"} {
		puts = append(puts, Put{key, *g.value("text", 0), "text/plain"})
	}
	for _, p := range puts {
		postgres += fmt.Sprintf("INSERT INTO graven.keys VALUES ('%s', %d); ", p.Key, len(p.Value))
	}
	return puts, postgres
}

// eventSources take turns. They are the table, a search of it by a field, and its newest events.
var eventSources = []string{
	"graven.events",
	"(SELECT time, stream, event -> 'k' AS event, number FROM graven.events WHERE event ->> 'k' IN ('1', 'a') OR event ->> 'time' LIKE '%:00:00Z')",
	"graven.events",
	"(SELECT * FROM graven.events WHERE time IN (SELECT time FROM graven.events ORDER BY time DESC LIMIT 6))",
}

// ledgerTable returns a table that SQL did not write.
func (g *generator) ledgerTable() (*Node, scope) {
	switch g.IntN(6) {
	case 0:
		return seq("graven.keys"), scope{{name: "key", family: "text", typ: "text", indexed: true}, {name: "size", family: "int"}}
	case 1:
		const byActor = "(SELECT seq FROM graven.log WHERE actor = 'alice' UNION ALL SELECT seq FROM graven.log WHERE coalesce(actor, '') <> 'alice') AS parts"
		log := either(seq(byActor), seq("generate_series(0::bigint, 20) AS seq"))
		if g.percent(50) {
			log = g.logByTime()
		}
		return seq("(SELECT seq FROM ", log, " WHERE seq + 0 < 6)"), scope{{name: "seq", family: "int", typ: "bigint"}}
	case 2:
		return seq("(SELECT attnum, attname::text FROM pg_attribute WHERE attrelid = 'a'::regclass AND attnum > 0)"),
			scope{{name: "attnum", family: "int"}, {name: "attname", family: "text"}}
	}
	g.eventReads++
	return seq(eventSources[g.eventReads%len(eventSources)]), scope{
		{name: "time", family: "time", typ: "timestamptz", indexed: true},
		{name: "stream", family: "text", typ: "text", indexed: true},
		{name: "event", family: "jsonb"},
		{name: "number", family: "int"},
	}
}

// logByTime returns the records on one side of a record. Times differ between runs, so the bound on them is one that
// all these records meet.
func (g *generator) logByTime() *Node {
	at := g.IntN(6)
	bound := pick(g, [2]string{">=", "time >= @"}, [2]string{">=", "time > @ - interval '1 microsecond'"}, [2]string{"=", "time = @"},
		[2]string{"<=", "time <= @"}, [2]string{"<=", "time < @ + interval '1 microsecond'"})
	side := fmt.Sprintf("seq + 0 %s %d", bound[0], at)
	times := strings.Replace(bound[1], "@", fmt.Sprintf("(SELECT time FROM graven.log WHERE seq = %d)", at), 1)
	return either(seq("(SELECT seq FROM graven.log WHERE ", times, " AND ", side, ") AS timed"),
		seq("(SELECT seq FROM generate_series(0::bigint, 20) AS seq WHERE ", side, ") AS timed"))
}
