package main

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"testing"

	"graven/cmd/graven/internal/cli"
)

func TestPartialListOfVaultsFailsAfterTheRest(t *testing.T) {
	const warning = "may not know every vault"
	l := newTreeLab(t)
	l.serve()
	current := l.global[1]
	address, err := url.Parse(current)
	l.check(err)
	routes := http.NewServeMux()
	routes.Handle("/", httputil.NewSingleHostReverseProxy(address))
	routes.HandleFunc("/vaults", func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprint(w, `{"vaults":[{"name":"main"}],"partial":true}`)
	})
	lagging := httptest.NewServer(routes)
	defer lagging.Close()

	l.global = nil
	for flags, expected := range map[string]bool{current: false, lagging.URL + " --consistency eventual": true, lagging.URL + " --vault main": false} {
		for _, command := range []string{"check", "backup --ledger-only " + t.TempDir()} {
			line := command + " -o json --server " + flags
			if said := l.ok(line); strings.Contains(said.talked, warning) != expected || strings.Contains(said.out, warning) != expected {
				t.Errorf("graven %s: expected the warning only if %v: %+v", line, expected, said)
			}
		}
	}
	copied := t.TempDir()
	l.exits(cli.ExitUnavailable, "check --server "+lagging.URL, warning)
	l.exits(cli.ExitUnavailable, "backup --ledger-only "+copied+" --server "+lagging.URL, warning)
	l.ok("restore --ledger-only " + copied + " --store " + t.TempDir())
	l.exits(cli.ExitUnavailable, "check --vault late --server "+lagging.URL, warning)
}
