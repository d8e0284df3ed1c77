package sql

import (
	"slices"
	"strings"
	"testing"

	"graven/internal/engine/vault"
	"graven/internal/format/record/events"
	"graven/internal/format/retain"
	"graven/internal/sql/sqlstate"
)

const (
	clearLedgerCopy = `table "t" is not encrypted, so values from encrypted keys or events`
	ledgerSetting   = "set_config cannot take values from encrypted keys or events"
)

// putSecretBatch writes a batch of the stream "app" in the encrypted class. Without a subject, the batch is shared.
func (k *secretKit) putSecretBatch(subject string, lines ...string) {
	k.t.Helper()
	b := events.Batch{Stream: "app", Hour: eventHour(1), Arrived: firstEventHour, Rules: events.Rules{Version: events.StoredTimes, Shared: subject == ""}}
	b.Settings.SubjectField, b.Stored = "user", events.Span{eventHours(1, 2)}
	var value []byte
	for _, line := range lines {
		value = events.AppendStored(value, []byte(line), b.Hour, nil)
	}
	tx := &vault.Tx{Class: "customers", DataSubject: subject}
	tx.Put(b.Key(itoa(int(k.vault.View().Seq()))+b.Notes()), vault.Bytes(value), vault.PutOptions{Type: b.MediaType(b.Settings)})
	_, err := k.vault.Commit(k.t.Context(), tx)
	k.fixture.Must(err)
}

func (k *secretKit) allowSharedBatches() {
	k.t.Helper()
	doc, number := k.vault.Policy()
	doc.Features = slices.Compact(slices.Sorted(slices.Values(slices.Concat(doc.Features, retain.FeaturesUpTo(retain.MetadataFeature)))))
	_, err := k.vault.SetPolicy(k.t.Context(), doc, number)
	k.fixture.Must(err)
}

// withLedgerValues adds an event of Ann, a key of Kim, and an event and a key in clear text.
func (k *secretKit) withLedgerValues() *secretKit {
	k.putSecretBatch("s3cr3t-ann", `{"user":"s3cr3t-ann"}`)
	k.putSpan("open", `{"user":"all"}`, 2)
	k.fixture.Put("private/kim", []byte("s3cr3t"), "customers", "s3cr3t-kim")
	k.fixture.Put("public/a", []byte("plain"), "", "")
	return k
}

// namesCopies requires the tables that the plan of a shred names for copies of keys and events.
func (k *secretKit) namesCopies(subject string, names ...string) {
	k.t.Helper()
	request := erasing(subject)
	request.DryRun = true
	r, err := Shred(k.t.Context(), k.vault, request)
	k.fixture.Must(err)
	var got []string
	for _, warning := range r.Warnings {
		if table, _, found := strings.Cut(warning.Text, " got values from encrypted keys or events"); found {
			got = append(got, strings.Trim(strings.TrimPrefix(table, "table "), `"`))
		}
	}
	if !slices.Equal(got, names) || r.Readable != len(names) {
		k.t.Errorf("the shred of %s names %q and counts %d, expected %q", subject, got, r.Readable, names)
	}
}

func TestACopyOfKeysOrEventsIntoClearTextIsRefused(t *testing.T) {
	t.Parallel()
	k := newSecretKit(t).withLedgerValues()
	for _, query := range []string{
		`SELECT line FROM graven.events`, `SELECT event ->> 'user' FROM graven.events`, `SELECT line_bytes::text FROM graven.events`,
		`SELECT e::text FROM graven.events e`, `SELECT line FROM graven.events ORDER BY time DESC LIMIT 2`,
		`SELECT value FROM graven.keys WHERE key LIKE 'p%'`, `SELECT value_bytes::text FROM graven.keys`,
	} {
		k.refusesBecause(sqlstate.NotInState, clearLedgerCopy, `CREATE TABLE t AS `+query)
	}
	k.must(`CREATE TABLE t (a int PRIMARY KEY, b text); INSERT INTO t VALUES (1, ''); CREATE VIEW v AS SELECT seq, line FROM graven.events;
		CREATE TEMP TABLE tmp AS TABLE v; CREATE TEMP TABLE further AS TABLE tmp`)
	before := k.vault.View().Seq()
	for _, text := range []string{
		`INSERT INTO t TABLE v`,
		`INSERT INTO t TABLE tmp`,
		`INSERT INTO t TABLE further`,
		`INSERT INTO t VALUES (2, (SELECT value FROM graven.keys WHERE key = 'private/kim'))`,
		`INSERT INTO t VALUES (1, '') ON CONFLICT (a) DO UPDATE SET b = (SELECT max(line) FROM v)`,
		`UPDATE t SET b = line FROM v`,
		`WITH e AS MATERIALIZED (TABLE v) INSERT INTO t TABLE e`,
		`WITH e AS (TABLE v), i AS (INSERT INTO t TABLE e) SELECT 1`,
		`WITH i AS (INSERT INTO tmp TABLE v RETURNING *) INSERT INTO t TABLE i`,
		`WITH d AS (DELETE FROM t RETURNING (SELECT max(line) FROM v) AS b) INSERT INTO t SELECT 2, b FROM d`,
		`DO $$ BEGIN INSERT INTO t TABLE v; END $$`,
	} {
		k.refusesBecause(sqlstate.NotInState, clearLedgerCopy, text)
	}
	k.refusesBecause(sqlstate.NotInState, `table "x" is not encrypted`, `CREATE TABLE x AS TABLE tmp`)
	for _, text := range []string{
		`SELECT set_config('a.b', line, false) FROM v`,
		`SELECT set_config('a.b', line, false) FROM tmp`,
		`SELECT set_config('a.b', (SELECT value FROM graven.keys WHERE key = 'private/kim'), false)`,
		`EXPLAIN ANALYZE SELECT set_config('a.b', line, false) FROM v`,
	} {
		k.refusesBecause(sqlstate.NotInState, ledgerSetting, text)
	}
	for _, text := range []string{`ALTER TABLE t ALTER b TYPE text USING (SELECT max(line) FROM v)`, `ALTER TABLE t ADD c text DEFAULT (SELECT max(line) FROM v)`} {
		k.fails(sqlstate.FeatureNotSupported, text)
	}
	if k.vault.View().Seq() != before {
		t.Error("a refused statement has written a record")
	}
	k.hasNoPlaintext("the statements")
	k.shredded(Shred(t.Context(), k.vault, erasing("s3cr3t-ann")))
}

func TestClearKeysAndEventsAndOtherColumnsCanBeCopied(t *testing.T) {
	t.Parallel()
	k := newSecretKit(t).withLedgerValues()
	k.must(`CREATE TABLE t (b text); CREATE TABLE counts AS SELECT stream, count(*), max(time) FROM graven.events GROUP BY 1;
		SELECT line FROM graven.events;
		INSERT INTO t SELECT line FROM graven.events WHERE stream = 'open';
		INSERT INTO t SELECT line FROM graven.events WHERE stream <> 'app';
		INSERT INTO t SELECT line FROM graven.events ORDER BY time DESC LIMIT 1;
		INSERT INTO t SELECT e.batch FROM counts c JOIN graven.events e ON e.number = c.count JOIN graven.keys k ON k.seq = e.seq;
		INSERT INTO t SELECT value FROM graven.keys WHERE key LIKE 'public/%';
		INSERT INTO t SELECT key || size FROM graven.keys;
		INSERT INTO t VALUES ('') RETURNING (SELECT max(line) FROM graven.events);
		DELETE FROM t USING graven.events WHERE b = line AND stream = 'app';
		SELECT set_config('a.b', line, false) FROM graven.events WHERE stream = 'open'`)
	k.hasNoPlaintext("the statements")
	k.namesCopies("s3cr3t-ann")
	k.namesCopies("s3cr3t-kim")
}

func TestAShredNamesCopiesOfKeysAndEvents(t *testing.T) {
	t.Parallel()
	for name, statements := range map[string]string{
		"clear text":      `CREATE TABLE t WITH (class = 'main') AS SELECT line FROM graven.events`,
		"no subject":      `CREATE TABLE t WITH (class = 'customers') AS SELECT value_bytes FROM graven.keys`,
		"another subject": `CREATE TABLE t WITH (class = 'customers', data_subject = who) AS SELECT 'x' AS who, line FROM graven.events`,
		"temporary": `CREATE TEMP TABLE tmp AS SELECT line FROM graven.events;
			CREATE TABLE t WITH (class = 'customers', data_subject = who) AS SELECT 'x' AS who, line FROM tmp`,
		"dropped": `CREATE TABLE t (b text); ALTER TABLE t SET (class = 'main'); INSERT INTO t SELECT line FROM graven.events; DROP TABLE t`,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			k := newSecretKit(t).withLedgerValues().withPeople()
			k.allowSharedBatches()
			k.putSecretBatch("", `{"user":"s3cr3t-sue"}`, `{"user":"s3cr3t-tom"}`)
			k.must(statements)
			k.namesCopies("s3cr3t-ada") // who has only rows
			for _, subject := range []string{"s3cr3t-ann", "s3cr3t-kim", "s3cr3t-sue"} {
				k.namesCopies(subject, "t")
				k.shredsOnlyPartially(subject)
			}
		})
	}
}

func TestACopyOfACopyOfEventsIsMarked(t *testing.T) {
	t.Parallel()
	k := newSecretKit(t).withLedgerValues()
	k.must(`CREATE TABLE t WITH (class = 'main') AS SELECT line FROM graven.events; CREATE TABLE further AS TABLE t`)
	k.namesCopies("s3cr3t-ann", "t", "further")
}
