package main

import (
	"io"
	"net/http"
	"path/filepath"
	"strings"
	"testing"

	"graven/internal/testkit/deploy"
	"graven/internal/testkit/proctest"
	"graven/internal/testkit/tally"
)

func TestReasonsPassGatewaysAndNodes(t *testing.T) {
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
			for _, line := range []string{"init", "policy set --once fixed", "put fixed"} {
				var talk strings.Builder
				if run(t.Context(), append(strings.Fields(line), "--store", store), strings.NewReader("v"), io.Discard, &talk) != 0 {
					t.Fatalf("%s: %s", line, &talk)
				}
			}
			d := deploy.Start(t, deploy.Options{Kind: kind, Program: program, Store: store, Token: strings.Repeat("t", 40)})
			for range 3 { // the balancer gives each connection to another node
				r, err := http.NewRequestWithContext(t.Context(), http.MethodPut, d.URL+"/values/main/fixed", strings.NewReader("w"))
				if err != nil {
					t.Fatal(err)
				}
				r.Header.Set("Authorization", "Bearer "+d.Token)
				r.Close = true
				answer, err := http.DefaultClient.Do(r)
				if err != nil {
					t.Fatal(err)
				}
				_ = answer.Body.Close()
				if got := answer.Header.Get("Graven-Refusal"); !strings.Contains(got, "write-once") {
					t.Errorf("%s, with the reasons %q", answer.Status, got)
				}
			}
		})
	}
}
