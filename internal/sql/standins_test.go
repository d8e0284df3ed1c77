package sql

import (
	"strings"
	"testing"

	"graven/internal/engine/vault"
	"graven/internal/sql/sqlstate"
)

func TestAHistoryRequiresACastAfterAChangeOfType(t *testing.T) {
	t.Parallel()
	k := newKit(t)
	k.must(`CREATE TYPE state AS ENUM ('open', 'paid'); CREATE TABLE t (id int PRIMARY KEY, amount text, at timestamp, n int, label int, s text);
		INSERT INTO t VALUES (1, '9', '2026-03-01 09:00', 1, 1, 'open'), (2, '100', '2026-03-01 11:00', 2, 2, 'paid')`)
	before := k.must("SHOW graven.record")[0]
	k.must(`ALTER TABLE t ALTER amount TYPE int USING amount::int, ALTER at TYPE timestamptz, ALTER n TYPE bigint, ALTER label TYPE text,
		ALTER s TYPE state USING s::state; UPDATE t SET n = n + 1`)
	after := k.must("SHOW graven.record")[0]
	k.wants("text|text|bigint", "SELECT DISTINCT pg_typeof(amount), pg_typeof(at), pg_typeof(n) FROM t_history")
	// Each query is refused as it is, and gives the answer with a cast in place of the #.
	for query, want := range map[string]string{
		"SELECT max(amount#) FROM t_history":                                                                 "100",
		"SELECT DISTINCT id FROM t_history WHERE amount# > '50'":                                             "2",
		"SELECT DISTINCT id FROM t_history WHERE amount# = '09'":                                             "1",
		"SELECT DISTINCT id FROM t_history WHERE amount# BETWEEN '5' AND '20'":                               "1",
		"SELECT DISTINCT id FROM t_history WHERE amount# IN ('09')":                                          "1",
		"SELECT DISTINCT id FROM t_history WHERE (amount#, id) > ('50', 0)":                                  "2",
		"SELECT DISTINCT id FROM t_history WHERE coalesce(amount, '0')# > '50'":                              "2",
		"SELECT DISTINCT id FROM t_history WHERE CASE WHEN n > 0 THEN amount END# > '50'":                    "2",
		"SELECT '50' < ANY (SELECT amount# FROM t_history WHERE id = 1)":                                     "f",
		"SELECT (SELECT amount FROM t_history WHERE id = 1 LIMIT 1)# > '50'":                                 "f",
		"SELECT amount FROM t_history ORDER BY amount# LIMIT 1":                                              "9",
		"SELECT amount# FROM t_history ORDER BY 1 LIMIT 1":                                                   "9",
		"SELECT amount# FROM t_history GROUP BY 1 ORDER BY 1 LIMIT 1":                                        "9",
		"SELECT amount# FROM t_history UNION SELECT '50' ORDER BY 1 LIMIT 1":                                 "9",
		"WITH h (a) AS (SELECT amount FROM (SELECT * FROM t_history) x) SELECT max(a#) FROM h":               "100",
		"SELECT max(a#) FROM (SELECT amount AS a FROM t_history UNION ALL SELECT '1') x":                     "100",
		"SELECT max(a#) FROM (SELECT lag(amount) OVER (PARTITION BY id ORDER BY seq) AS a FROM t_history) x": "100",
		"SELECT DISTINCT first_value(id) OVER (ORDER BY amount#) FROM t_history":                             "1",
		"SELECT (array_agg(id ORDER BY amount#))[1] FROM t_history":                                          "1",
		"SELECT count(DISTINCT amount#) FROM t_history":                                                      "2",
		"SELECT max(amount#) FROM graven.t_diff(" + before + ", " + after + ")":                              "100",
		"SELECT max(amount#) FROM t FOR SYSTEM_TIME ALL":                                                     "100",
	} {
		k.fails(sqlstate.DatatypeMismatch, strings.ReplaceAll(query, "#", ""))
		k.wants(want, strings.ReplaceAll(query, "#", "::int"))
	}
	k.fails(sqlstate.DatatypeMismatch, "SELECT id FROM t_history WHERE at >= '2026-03-01T10:00:00Z'")
	k.fails(sqlstate.DatatypeMismatch, "SELECT max(s) FROM t_history")
	k.wants("9|2|3", "SELECT max(amount::text), max(label), max(n) FROM t_history")
	k.wants("100", "SELECT amount FROM t_history WHERE s = 'paid' AND at IS NOT NULL AND amount::text LIKE '1%' ORDER BY seq, amount::text LIMIT 1")
	k.wants("1", "SELECT id FROM t WHERE id IN (SELECT id FROM (SELECT * FROM t_history) h) ORDER BY amount LIMIT 1")
}

func TestASearchOfKeysRefusesValuesThatAreNotText(t *testing.T) {
	t.Parallel()
	k := newKit(t)
	tx := &vault.Tx{}
	tx.Put([]byte("a/utf-8"), vault.Bytes([]byte("invoice for Müller")), vault.PutOptions{Type: "text/plain"})
	tx.Put([]byte("b/1252"), vault.Bytes([]byte("invoice for M\xfcller")), vault.PutOptions{})
	if _, err := k.vault.Commit(t.Context(), tx); err != nil {
		t.Fatal(err)
	}
	k.must("CREATE VIEW letters AS SELECT * FROM graven.keys")
	for _, search := range []string{"value LIKE '%invoice%'", "value::varchar LIKE '%invoice%'", "value ~ 'invoice'", "strpos(lower(value), 'invoice') > 0", "coalesce(value, '') ILIKE '%invoice%'", "value > 'a'"} {
		for _, from := range []string{"graven.keys", "(SELECT * FROM graven.keys) k", "letters"} {
			k.fails(sqlstate.BadBytes, "SELECT key FROM "+from+" WHERE "+search)
			for _, narrow := range []string{"key LIKE 'a/%' AND %s", "type = 'text/plain' AND %s", "%s AND value IS NOT NULL"} {
				k.wants("a/utf-8", "SELECT key FROM "+from+" WHERE "+strings.Replace(narrow, "%s", search, 1))
			}
		}
	}
	k.wants("a/utf-8|invoice for Müller\nb/1252|\\N", "SELECT key, value FROM graven.keys")
	k.wants("b/1252", "SELECT key FROM graven.keys WHERE value IS NULL")
}

func TestASearchOfKeysRefusesKeysThatAreNotText(t *testing.T) {
	t.Parallel()
	k := newKit(t)
	tx := &vault.Tx{}
	tx.Put([]byte("a/Müller.pdf"), vault.Bytes([]byte("one")), vault.PutOptions{})
	tx.Put([]byte("b/M\xfcller.pdf"), vault.Bytes([]byte("two")), vault.PutOptions{})
	if _, err := k.vault.Commit(t.Context(), tx); err != nil {
		t.Fatal(err)
	}
	for _, search := range []string{"key LIKE '%.pdf'", "key ~ 'ller'", "key >= 'a'", "value IS NOT NULL AND lower(key) LIKE '%pdf'"} {
		k.fails(sqlstate.BadBytes, "SELECT value FROM graven.keys WHERE "+search)
		k.wants("one", "SELECT value FROM graven.keys WHERE key IS NOT NULL AND "+search)
	}
	k.fails(sqlstate.BadBytes, "SELECT count(*) FROM graven.keys WHERE key LIKE 'b/%'")
	k.wants("one", "SELECT value FROM graven.keys WHERE key LIKE 'a/%'")
	k.wants("one", "SELECT value FROM graven.keys WHERE key IN ('a/Müller.pdf', 'c')")
	k.wants(`\N|two`, "SELECT key, value FROM graven.keys WHERE value = 'two'")
}
