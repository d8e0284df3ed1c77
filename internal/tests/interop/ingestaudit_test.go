package interop

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
)

// auditTriggers records one row for each change that the stream has of t0 and t1.
const auditTriggers = `CREATE TABLE audit (n serial, at timestamptz DEFAULT clock_timestamp(), oid bigint, operation text, before jsonb, after jsonb);
CREATE FUNCTION audit() RETURNS trigger LANGUAGE plpgsql AS $$
DECLARE gone jsonb := CASE WHEN TG_OP <> 'INSERT' THEN jsonb_build_array(OLD) END;
BEGIN
	IF TG_OP = 'TRUNCATE' THEN EXECUTE format('SELECT jsonb_agg(r) FROM %I r', TG_TABLE_NAME) INTO gone; END IF;
	INSERT INTO audit (oid, operation, before, after) VALUES (TG_RELID, TG_OP, gone, to_jsonb(NEW));
	RETURN NULL;
END $$;
CREATE TRIGGER rows AFTER INSERT OR UPDATE OR DELETE ON t0 FOR EACH ROW EXECUTE FUNCTION audit();
CREATE TRIGGER rows AFTER INSERT OR UPDATE OR DELETE ON t1 FOR EACH ROW EXECUTE FUNCTION audit();
CREATE TRIGGER whole BEFORE TRUNCATE ON t0 EXECUTE FUNCTION audit();
CREATE TRIGGER whole BEFORE TRUNCATE ON t1 EXECUTE FUNCTION audit();
ALTER TABLE t0 REPLICA IDENTITY FULL`

// auditedValue is a value without its JSON type, because a history shows a column as text if it had several types.
type auditedValue string

func (v *auditedValue) UnmarshalJSON(text []byte) error {
	if *v = auditedValue(strings.Trim(string(text), `"`)); *v == "true" || *v == "false" {
		*v = (*v)[:1]
	}
	return nil
}

type auditedRow map[string]auditedValue

type auditedChange struct {
	At        time.Time
	OID       uint32
	Operation string
	Before    []auditedRow
	After     auditedRow
}

type auditedTransaction struct {
	actor, text string
	changes     []auditedChange
}

// audited runs a source transaction. It claims its number as its reason, because a restored source reuses xids.
func (m *migration) audited(actor, statements string) {
	m.Logf("transaction %d: %s", len(m.done), statements)
	m.exec(fmt.Sprintf(`DELETE FROM audit; SELECT pg_logical_emit_message(true, 'graven', '{"actor": %q, "reason": "%d"}'); %s`, actor, len(m.done), statements))
	var text []byte
	mustIngest(m.T, m.db.QueryRow("SELECT coalesce(json_agg(a ORDER BY n), '[]') FROM audit a").Scan(&text))
	tx := auditedTransaction{actor: actor, text: statements}
	mustIngest(m.T, json.Unmarshal(text, &tx.changes))
	m.done = append(m.done, tx)
}

// ledgerJSON returns the rows of queries.
func ledgerJSON[T any](p *ingestPair, queries ...string) (list []T) {
	var script strings.Builder
	for _, query := range queries {
		script.WriteString("SELECT to_json(r)::text AS r FROM (" + query + ") r;\n")
	}
	for _, row := range p.ledgerRows(script.String()) {
		var v T
		mustIngest(p.T, json.Unmarshal([]byte(*row["r"]), &v))
		list = append(list, v)
	}
	return list
}

type ingestRecord struct {
	Seq, Step, Part     int
	Kind, Actor, Reason string
}

type ingestGap struct {
	OID            uint32
	Since, Until   time.Time
	Opened, Closed int
}

// ingestedTable is a table with the name that it has from a record on.
type ingestedTable struct {
	Seq  int
	OID  uint32
	Name string
}

// versions reads what a record has written, with the columns that the tables had then. The keys are "SEQ OID".
func (m *migration) versions() map[string][]auditedRow {
	names := ledgerJSON[ingestedTable](m.ingestPair, "SELECT seq, source_oid AS oid, definition ->> 'name' AS name FROM graven.graven_ingest_tables_history ORDER BY seq DESC")
	var queries []string
	for i, t := range names {
		if !slices.ContainsFunc(names[:i], func(later ingestedTable) bool { return later.OID == t.OID }) {
			queries = append(queries, fmt.Sprintf("SELECT DISTINCT seq, %d AS oid FROM graven.%s_history", t.OID, t.Name))
		}
	}
	written := ledgerJSON[ingestedTable](m.ingestPair, queries...)
	queries = nil
	for _, w := range written {
		then := slices.IndexFunc(names, func(t ingestedTable) bool { return t.OID == w.OID && t.Seq <= w.Seq })
		if then < 0 {
			m.Fatalf("the ingest has taken a table for another: %v", names)
		}
		queries = append(queries, fmt.Sprintf("SELECT '%d %d' AS place, * FROM graven.%s_history AS OF SYSTEM TIME %[1]d WHERE seq = %[1]d", w.Seq, w.OID, names[then].Name))
	}
	found := map[string][]auditedRow{}
	for _, v := range ledgerJSON[auditedRow](m.ingestPair, queries...) {
		found[string(v["place"])] = append(found[string(v["place"])], v)
	}
	return found
}

// checkHistory compares the ledger with the triggers' records. It returns how many changes were outside gaps, of all.
func (m *migration) checkHistory() (exact, all int) {
	gaps := ledgerJSON[ingestGap](m.ingestPair, "SELECT source_oid AS oid, from_time AS since, to_time AS until, opened_step AS opened, closed_step AS closed FROM graven_ingest_gaps")
	inGap := func(c auditedChange) bool {
		return slices.ContainsFunc(gaps, func(g ingestGap) bool {
			return (g.OID == 0 || g.OID == c.OID) && c.At.After(g.Since) && c.At.Before(g.Until)
		})
	}
	tables := ledgerJSON[ingestedTable](m.ingestPair, "SELECT source_oid AS oid FROM graven_ingest_tables")
	versions, ingested := m.versions(), make([]int, len(m.done))
	for _, r := range ledgerJSON[ingestRecord](m.ingestPair, `SELECT seq, step, part, step_kind AS kind, graven_claimed_actor(seq) AS actor, graven_reason(seq) AS reason
		FROM graven.graven_ingest_history ORDER BY seq`) {
		fault := func(format string, args ...any) {
			m.faults = append(m.faults, fmt.Sprintf("%+v: ", r)+fmt.Sprintf(format, args...))
		}
		var changes []auditedChange
		if r.Kind == "transaction" {
			var n int
			sure(fmt.Sscanf(r.Reason, "the source claims: %d", &n))
			if changes = m.done[n].changes; r.Part > 0 {
				changes = changes[:r.Part]
			}
			if changes, ingested[n] = changes[ingested[n]:], len(changes); len(changes) == 0 || r.Actor != m.done[n].actor {
				fault("it repeats a transaction, or has another actor than %s", m.done[n].actor)
			}
		} else if r.Actor+r.Reason != "" {
			fault("it passes as a source transaction")
		}
		for _, t := range tables {
			got := versions[fmt.Sprint(r.Seq, t.OID)]
			own := slices.DeleteFunc(slices.Clone(changes), func(c auditedChange) bool { return c.OID != t.OID })
			switch {
			case r.Kind == "transaction":
				compareVersions(own, got, slices.ContainsFunc(own, inGap), fault)
			case r.Kind == "definition" && !slices.ContainsFunc(got, func(v auditedRow) bool { return v["operation"] != "update" }):
			case r.Kind == "repair" && slices.ContainsFunc(gaps, func(g ingestGap) bool {
				return (g.OID == 0 || g.OID == t.OID) && g.Opened < r.Step && r.Step < g.Closed
			}):
			case len(got) > 0:
				fault("it invents %v", got)
			}
		}
	}
	for n, tx := range m.done {
		for i, c := range tx.changes {
			if all++; inGap(c) {
				continue
			}
			if exact++; i >= ingested[n] {
				m.faults = append(m.faults, fmt.Sprintf("transaction %d is not in the ledger, and no gap is marked: %s", n, tx.text))
			}
		}
	}
	return exact, all
}

// compareVersions compares the versions of one table in one record with its changes. In a gap, versions may be missing.
func compareVersions(changes []auditedChange, got []auditedRow, inGap bool, fault func(string, ...any)) {
	before, after := map[auditedValue]auditedRow{}, map[auditedValue]auditedRow{} // by id; nil: there is no such row
	happened, truncated := map[auditedValue]bool{}, false                         // by operation and id
	for _, c := range changes {
		truncated = truncated || c.Operation == "TRUNCATE"
		for _, row := range c.Before {
			id := row["id"]
			if _, known := after[id]; !known {
				before[id] = row
			}
			if after[id] = nil; id != c.After["id"] {
				happened["delete"+id], happened["move"+id] = true, happened["move"+id] || c.After != nil
			}
		}
		if id := c.After["id"]; c.After != nil {
			after[id] = c.After
			happened["insert"+id] = happened["insert"+id] || c.Before == nil || c.Before[0]["id"] != id
			happened["update"+id] = c.Before != nil || before[id] != nil
		}
	}
	seen := map[auditedValue]bool{}
	for _, v := range got {
		id, operation := v["id"], v["operation"]
		maps.DeleteFunc(v, func(name string, _ auditedValue) bool { return len(name) > len("id") })
		seen[id] = seen[id] || operation != "delete" || after[id] == nil
		if operation != "delete" && !maps.Equal(v, after[id]) || !happened[operation+id] && (!inGap || !truncated) {
			fault("it has the %s %v, and the triggers have %v", operation, v, changes)
		}
	}
	for id, row := range after {
		// Without a key, a new id is an update, so the old id gets no version.
		if !inGap && !seen[id] && !maps.Equal(row, before[id]) && (row != nil || !happened["move"+id]) {
			fault("it lacks the change of %v to %v, and no gap is marked", before[id], row)
		}
	}
}
