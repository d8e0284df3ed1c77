package main

import (
	"encoding/json"
	"io"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"graven/internal/testkit/deploy"
	"graven/internal/testkit/proctest"
	"graven/internal/testkit/tally"
)

// postSQLOnce sends statements on a new connection, which a balancer gives to the next node. It returns the body of the
// answer, or only "repeated" if the id was used.
func postSQLOnce(t *testing.T, d *deploy.Deployment, id, statements string) string {
	body, _ := json.Marshal(map[string]string{"sql": statements})
	r, err := http.NewRequestWithContext(t.Context(), http.MethodPost, d.URL+"/sql/main", strings.NewReader(string(body)))
	if err != nil {
		return err.Error()
	}
	r.Header.Set("Authorization", "Bearer "+d.Token)
	r.Header.Set("Idempotency-Key", id)
	r.Close = true
	answer, err := http.DefaultClient.Do(r)
	if err != nil {
		return err.Error()
	}
	defer answer.Body.Close()
	if answer.StatusCode == http.StatusPreconditionFailed && answer.Header.Get("Graven-Refusal") == "repeated" {
		return "repeated"
	}
	text, _ := io.ReadAll(answer.Body)
	return answer.Status + " " + string(text)
}

func TestSQLWritesOnceThroughGatewaysAndNodes(t *testing.T) {
	tally.FromRelease(t)
	t.Parallel()
	program := proctest.Program(t)
	for _, kind := range []deploy.Kind{deploy.Tenant, deploy.Cluster} {
		t.Run(string(kind), func(t *testing.T) {
			if err := deploy.FindNginx(); err != nil && kind == deploy.Cluster {
				tally.SkipCheck(t, err.Error())
				return
			}
			store := filepath.Join(t.TempDir(), "store")
			var talk strings.Builder
			if run(t.Context(), []string{"init", "--store", store}, strings.NewReader(""), io.Discard, &talk) != 0 {
				t.Fatal(&talk)
			}
			d := deploy.Start(t, deploy.Options{Kind: kind, Program: program, Store: store, Token: strings.Repeat("t", 40)})
			for _, statements := range []string{
				"CREATE TABLE t (id serial PRIMARY KEY, n int)",
				"INSERT INTO t (n) VALUES (0)",
				"UPDATE t SET n = n + 1",
				"CREATE INDEX ON t (n)",
				"BEGIN; UPDATE t SET n = n + 10; COMMIT",
			} {
				got := make([]string, 6)
				var copies sync.WaitGroup
				for i := range 3 {
					copies.Go(func() { got[i] = postSQLOnce(t, d, statements, statements) })
				}
				copies.Wait()
				for i := range 3 {
					got[3+i] = postSQLOnce(t, d, statements, statements)
				}
				if slices.Sort(got); !strings.HasPrefix(got[0], "200 ") || got[1] != "repeated" || got[5] != "repeated" {
					t.Errorf("%s: expected one success and five repetitions, got %q", statements, got)
				}
			}
			if got := postSQLOnce(t, d, "query", "SELECT n FROM t"); !strings.Contains(got, "[[11]]") {
				t.Errorf("the rows are %s", got)
			}
		})
	}
}
