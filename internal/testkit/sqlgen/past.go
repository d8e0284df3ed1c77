package sqlgen

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// PostgreSQL has no past. So each table t has a table t_versions there, which a function brings up to date after each
// commit. It follows the manual: a row that a transaction wrote, or that reads differently after it, has a new version.

// NoteVersions returns the statement to run in PostgreSQL after Graven has committed the record seq.
func NoteVersions(seq int64) string { return fmt.Sprintf("CALL note_versions(%d)", seq) }

const createVersions = `CREATE TABLE $table_versions AS SELECT 0::bigint AS graven_version, 0::bigint AS graven_seq,
	0::bigint AS graven_until, '' AS graven_operation, '' AS writer, * FROM $table; `

const keepVersions = `
	UPDATE $table_versions v SET graven_until = record WHERE graven_until IS NULL
		AND NOT EXISTS (SELECT FROM $table r WHERE r.xmin::text = v.writer AND r::text = ROW($old)::text);
	INSERT INTO $table_versions SELECT graven_version + 1, record, record, 'delete', '', $old FROM $table_versions v
		WHERE graven_until = record AND NOT EXISTS (SELECT FROM $table r WHERE $same);
	INSERT INTO $table_versions SELECT (SELECT count(*) + 1 FROM $table_versions v WHERE $same), record, NULL,
		CASE WHEN EXISTS (SELECT FROM $table_versions v WHERE $same AND graven_until = record) THEN 'update' ELSE 'insert' END,
		r.xmin::text, r.* FROM $table r WHERE NOT EXISTS (SELECT FROM $table_versions v WHERE $same AND graven_until IS NULL);`

// versionKeeper defines the procedure of [NoteVersions] for the present columns.
func (g *generator) versionKeeper() string {
	body := ""
	for _, t := range g.tables {
		key := t.primary
		if key == nil {
			key = t.columns[:1]
		}
		same := "ROW(" + key.names("v.") + ") = ROW(" + key.names("r.") + ")"
		body += strings.NewReplacer("$table", t.name, "$old", t.columns.names("v."), "$same", same).Replace(keepVersions)
	}
	return "CREATE OR REPLACE PROCEDURE note_versions(record bigint) LANGUAGE plpgsql AS $$ BEGIN " + body + " END $$"
}

// positionType is the type of a column that holds a position.
const positionType = "position"

// position returns a place in the log at which the tables exist. With altered, they have all their columns.
func (g *generator) position(altered bool) *Node {
	choice, isParameter := g.Int64N(1000), g.percent(30)
	n := &Node{}
	n.write = func(w *writer) {
		first := w.Created
		if altered {
			first = w.Altered
		}
		value, other := strconv.FormatInt(first+choice*(w.Last-first+1)/1000, 10), strconv.FormatInt(w.Last, 10)
		if w.Parameters && isParameter {
			w.parameter(n, &value, &other)
			w.text.WriteString("::int")
		} else {
			w.text.WriteString(value)
		}
	}
	return n
}

var versionColumns = scope{
	{name: "graven_version", family: "int", typ: "int"},
	{name: "graven_seq", family: "int", typ: positionType, indexed: true},
	{name: "graven_operation", family: "text"},
}

// during selects the versions that were current at any position from one to another.
func during(t *table, from, to *Node) *Node {
	return seq("(SELECT * FROM ", t.name, "_versions WHERE graven_operation <> 'delete' AND ", from, " <= ", to,
		" AND graven_seq <= ", to, " AND (graven_until IS NULL OR graven_until > ", from, "))")
}

// past returns an earlier state of a table, its history, a period or a difference.
func (g *generator) past(t *table) (*Node, scope) {
	from, to := g.position(false), g.position(true)
	versions := slices.Concat(t.columns, versionColumns)
	period := append(slices.Clone(versions), column{name: "graven_until", family: "int", typ: positionType})
	switch g.IntN(10) {
	case 0, 1:
		return either(seq(t.name, " AS OF SYSTEM TIME ", to), during(t, to, to)), pick(g, t.columns, versions)
	case 2, 3, 4:
		history := either(seq("graven.", t.name, "_history"), seq(t.name, "_versions"))
		if t.primary != nil && g.percent(40) {
			return g.newestVersions(t, history)
		}
		return history, versions
	case 5:
		return either(seq(t.name, " FOR SYSTEM_TIME ALL"), during(t, seq(0), seq(1<<30))), period
	case 6:
		return either(seq(t.name, " FOR SYSTEM_TIME BETWEEN ", from, " AND ", to), during(t, from, to)), period
	case 7:
		return either(seq(t.name, " FOR SYSTEM_TIME FROM ", from, " TO ", to), during(t, from, seq(to, " - 1"))), period
	}
	return g.difference(t)
}

// newestVersions returns the last few versions of one of the rows that have the most.
func (g *generator) newestVersions(t *table, history *Node) (*Node, scope) {
	shown := slices.Concat(t.columns, pick(g, versionColumns, versionColumns[1:]))
	order := pick(g, "graven_seq", shown[len(t.columns)].name)
	key := t.primary.names("")
	var equal []string
	for _, c := range t.primary {
		equal = append(equal, c.name+" = (SELECT "+c.name+" FROM chosen)")
	}
	chosen := seq("SELECT ", key, " FROM ", history, " GROUP BY ", key, " ORDER BY count(*) DESC, ", key, " LIMIT 1 OFFSET ", g.IntN(3))
	return seq("(WITH chosen AS (", chosen, ") SELECT ", shown.names(""), " FROM ", history, " WHERE ", strings.Join(equal, " AND "),
		" ORDER BY ", order, " DESC LIMIT ", 1+g.IntN(4), ")"), shown
}

func (g *generator) difference(t *table) (*Node, scope) {
	from, to := g.position(false), g.position(true)
	only := func(change string, at, other *Node) *Node {
		row := "ROW(" + t.columns.names("") + ")::text"
		return seq("SELECT '", change, "' AS change, * FROM ", during(t, at, at), " x WHERE ", row, " NOT IN (SELECT ", row, " FROM ", during(t, other, other), " y)")
	}
	difference := either(seq("graven.", t.name, "_diff(", from, ", ", to, ")"), seq("(", only("-", from, to), " UNION ALL ", only("+", to, from), ")"))
	return difference, append(slices.Clone(t.columns), column{name: "change", family: "text"})
}

// asOfColumn returns a table at a position that each row on its left gives.
func (g *generator) asOfColumn(t *table, left scope) (*Node, scope) {
	at := seq("(CASE ", g.anyColumn(left).node(), " IS NULL WHEN true THEN ", g.position(true), " ELSE ", g.position(true), " END)")
	if positions := left.where(func(c column) bool { return c.typ == positionType }); len(positions) > 0 {
		at = seq("greatest(", pick(g, positions...).node(), ", ", g.position(true), ")")
	}
	return either(seq(t.name, " FOR SYSTEM_TIME AS OF ", at), seq("LATERAL ", during(t, at, at))), slices.Concat(t.columns, versionColumns)
}
