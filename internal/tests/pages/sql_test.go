package pages

import (
	"crypto/rand"
	"fmt"
	"iter"
	"testing"
	"time"

	"graven/internal/client/sqlview"
	"graven/internal/engine/ledger"
	"graven/internal/format/record/retention"
	"graven/internal/server"
	"graven/internal/sql"
)

// query runs a script, and returns the rows of all its statements as text.
func query(t *testing.T, l sql.Ledger, script string) (text string) {
	t.Helper()
	db := must(sql.Open(l, sql.Options{Rand: rand.Reader, Now: time.Now}))
	s := must(db.Session("test"))
	defer s.Close()
	for _, statement := range must(sql.Parse(script)) {
		p := must(s.Prepare(statement, nil))
		_, err := p.Run(t.Context(), nil, func(row []any) error {
			text += fmt.Sprintln(row...)
			return nil
		})
		if closing := p.Close(); err != nil || closing != nil {
			t.Fatalf("%s: %v, %v", script, err, closing)
		}
	}
	return text
}

// counting is a vault that counts the records, versions and values that SQL reads.
type counting struct {
	sql.Vault
	n *counts
}

type counts struct{ records, versions, values int }

type countingView struct {
	sql.View
	n *counts
}

func (l counting) View() sql.View             { return countingView{l.Vault.View(), l.n} }
func (w countingView) In(space byte) sql.View { return countingView{w.View.In(space), w.n} }

func (w countingView) Record(seq uint64) ([]byte, error) {
	w.n.records++
	return w.View.Record(seq)
}

func (w countingView) Bytes(e ledger.Entry) ([]byte, error) {
	w.n.values++
	return w.View.Bytes(e)
}

func (w countingView) History(key []byte) iter.Seq2[ledger.Entry, error] {
	return func(yield func(ledger.Entry, error) bool) {
		for e, err := range w.View.History(key) {
			if w.n.versions++; !yield(e, err) {
				return
			}
		}
	}
}

func (f *fixture) count(script string) (n counts) {
	query(f.T, counting{sql.Vault{Vault: f.vault}, &n}, script)
	return n
}

func TestLogThroughAServerComesInPages(t *testing.T) {
	f := newFixture(t)
	f.putVersions("a", 300)
	reader := server.Grant{Credential: server.TokenCredential("the-token-of-a-reader"), Actor: "reader", Roles: []string{"read"}}
	must(reader.Put(t.Context(), f.vault, retention.Change{}))
	for _, c := range []struct {
		token, script string
		requests      int64
	}{
		{token, "SELECT seq, line FROM graven.log", 1},
		{token, "SELECT seq, line FROM graven.log WHERE seq > 7 ORDER BY seq DESC", 1},
		{"the-token-of-a-reader", "SELECT seq, line FROM graven.log WHERE seq < 5", 6}, // refused, then one by one
	} {
		for _, old := range []bool{false, true} {
			f.old.Store(old)
			remote := &sqlview.Ledger{Client: f.dialAt(f.url, f.vault, c.token), Context: t.Context()}
			opening, _ := f.cost(func() { query(t, remote, "SELECT 1") })
			requests, _ := f.cost(func() {
				if query(t, remote, c.script) != query(t, sql.Vault{Vault: f.vault}, c.script) {
					t.Errorf("%s has another answer through a server", c.script)
				}
			})
			if requests-opening > c.requests {
				t.Errorf("%s took %d requests, expected at most %d", c.script, requests-opening, c.requests)
			}
		}
	}
}

func TestLogIsSearchedByTime(t *testing.T) {
	f := newFixture(t)
	f.putVersions("a", 200)
	at := must(f.vault.Commit(t.Context(), put("b", ""))).Time.Format(time.RFC3339Nano)
	f.putVersions("a", 200)
	script := fmt.Sprintf("SELECT seq FROM graven.log WHERE time BETWEEN '%s'::timestamptz - interval '1 microsecond' AND '%[1]s'", at)
	if n := f.count(script); n.records > 20 {
		t.Errorf("read %d records for an instant", n.records)
	}
	remote := &sqlview.Ledger{Client: f.dial(f.vault), Context: t.Context()}
	if actual, expected := query(t, remote, script), query(t, sql.Vault{Vault: f.vault}, script); actual != expected || actual == "" {
		t.Errorf("got %q through a server, and %q locally", actual, expected)
	}
}

func TestNewestVersionsOfARow(t *testing.T) {
	f := newFixture(t)
	script := "CREATE TABLE t (id int PRIMARY KEY, n int); INSERT INTO t VALUES (1, 0), (2, 0);"
	for i := range 120 {
		switch i {
		case 50, 115: // the entry in the middle is no version
			script += "DELETE FROM t WHERE id = 1; BEGIN; INSERT INTO t VALUES (1, 0); DELETE FROM t WHERE id = 1; COMMIT; INSERT INTO t VALUES (1, 0);"
		case 100:
			script += "ALTER TABLE t ADD late int DEFAULT 7;"
		default:
			script += "UPDATE t SET n = n + 1 WHERE id = 1;"
		}
	}
	own := sql.Vault{Vault: f.vault}
	query(t, own, script)
	remote := &sqlview.Ledger{Client: f.dial(f.vault), Context: t.Context()}
	for _, q := range []string{"* FROM t_history WHERE id = 1 ORDER BY version", "seq, time, operation, n, late FROM t_history WHERE id = 1 ORDER BY seq"} {
		expected := query(t, own, "SELECT "+q+" + 0 DESC")
		requests, _ := f.cost(func() {
			for _, l := range []sql.Ledger{own, remote} {
				if actual := query(t, l, "SELECT "+q+" DESC"); actual != expected {
					t.Errorf("%s: got\n%s\nexpected\n%s", q, actual, expected)
				}
			}
		})
		if requests > 40 {
			t.Errorf("%s took %d requests for 122 versions", q, requests)
		}
	}
	if n := f.count("SELECT * FROM t_history WHERE id = 1 ORDER BY version DESC LIMIT 3"); n.values > 20 || n.records > 20 {
		t.Errorf("three numbered versions read %+v", n)
	}
	if n := f.count("SELECT seq, n FROM t_history WHERE id = 1 ORDER BY seq DESC LIMIT 3"); n.versions > 20 {
		t.Errorf("three versions read %+v", n)
	}
}
