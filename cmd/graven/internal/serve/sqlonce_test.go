package serve

import (
	"encoding/json"
	"io"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
)

// postOnce sends SQL with an idempotency id, and returns "done", "repeated" or the body of another answer.
func (s *tableServer) postOnce(id, statements string) string {
	body, _ := json.Marshal(map[string]string{"sql": statements})
	r, err := http.NewRequestWithContext(s.t.Context(), http.MethodPost, s.web+"/sql/main", strings.NewReader(string(body)))
	if err != nil {
		return err.Error()
	}
	r.Header.Set("Authorization", "Bearer "+s.adminToken)
	r.Header.Set("Idempotency-Key", id)
	a, err := http.DefaultClient.Do(r)
	if err != nil {
		return err.Error()
	}
	defer a.Body.Close()
	text, _ := io.ReadAll(a.Body)
	switch {
	case a.StatusCode == http.StatusOK:
		return "done"
	case a.StatusCode == http.StatusPreconditionFailed && a.Header.Get("Graven-Refusal") == "repeated":
		return "repeated"
	}
	return string(text)
}

func TestSQLWithAnIdempotencyIDWritesOnce(t *testing.T) {
	s := newTableServer(t, filepath.Join(t.TempDir(), "store"))
	if got := s.postOnce("create", "SELECT 1/0"); !strings.Contains(got, "division by zero") {
		t.Fatalf("a failing statement: %s", got)
	}
	for _, c := range []struct{ id, statements string }{
		{"create", "CREATE TABLE t (id serial PRIMARY KEY, n int)"}, // a failure has not used up the id
		{"insert", "INSERT INTO t (n) VALUES (0)"},
		{"same row", "INSERT INTO t VALUES (100, 5)"},
		{"add", "UPDATE t SET n = n + 1 WHERE id < 100"},
		{"no match later", "UPDATE t SET n = 10 WHERE n = 5"},
		{"index", "CREATE INDEX ON t (n)"},
		{"block", "BEGIN; UPDATE t SET n = n + 1; COMMIT"},
	} {
		got := make([]string, 4)
		var copies sync.WaitGroup
		for i := range 3 {
			copies.Go(func() { got[i] = s.postOnce(c.id, c.statements) })
		}
		copies.Wait()
		size := s.vault.View().Size()
		got[3] = s.postOnce(c.id, c.statements)
		if slices.Sort(got); !slices.Equal(got, []string{"done", "repeated", "repeated", "repeated"}) || s.vault.View().Size() != size {
			t.Errorf("%s: %q; the last copy added %d records", c.statements, got, s.vault.View().Size()-size)
		}
	}
	if got := s.request(s.adminToken, "/sql/main", "SELECT n FROM t ORDER BY n"); !strings.Contains(got, "[[2],[11]]") {
		t.Errorf("the rows are %s", got)
	}
	// A sequence advances in a record of its own, which must not use up the id.
	for range 2 {
		if got := s.postOnce("failed", "BEGIN; SELECT nextval('t_id_seq') FROM generate_series(1, 500); SELECT 1/0"); !strings.Contains(got, "division by zero") {
			t.Errorf("a failed write that took numbers: %s", got)
		}
	}
	if got := s.postOnce("add", "SELECT n FROM t"); got != "done" {
		t.Errorf("a query with a used id: %s", got)
	}
	if got := s.postOnce(strings.Repeat("x", 257), "DELETE FROM t"); !strings.Contains(got, "256") || strings.Contains(got, "XX000") {
		t.Errorf("an id that is too long: %s", got)
	}
}
