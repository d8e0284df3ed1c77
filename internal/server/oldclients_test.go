package server_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"graven/internal/server"
)

func TestClientsBeforeTheFloorAreRefused(t *testing.T) {
	t.Parallel()
	r := start(t, server.Options{})
	r.put(t, "k", "v")
	e, err := r.vault.View().Get([]byte("k"))
	if err != nil {
		t.Fatal(err)
	}
	const of040 = "graven-bound-class, graven-package-2, graven-package-3, graven-moves"
	ops := fmt.Sprint("/records/main/", e.Seq)
	for _, c := range []struct{ method, path, agent, prefer, refused string }{
		{"GET", "/values/main/k", "graven-client/2", of040, "Go client"},
		{"PUT", "/values/main/k", "graven-client/2", "", "Go client"},
		{"POST", ledgerAPI + "GetStatus", "graven-client/2", of040, "Go client"},
		{"POST", ledgerAPI + "GetStatus", "graven-client/2", of040 + ", graven-package-4", ""},
		{"GET", "/values/main/k", "graven-python", "", "Python client"},
		{"GET", "/values/main?key=k", "graven-python", "", "Python client"},
		{"GET", ops + "/0", "graven-python", "", "Python client"},
		{"GET", "/values/main/k", "graven-python", "graven-moves", ""},
		{"GET", ops, "graven-python", "", ""},
		{"POST", ledgerAPI + "GetStatus", "graven-python", "", ""},
		{"POST", ledgerAPI + "GetStatus", "connect-go/1.19.1", "", ""},
		{"GET", "/values/main/k", "curl/8.5.0", "", ""},
		{"GET", "/values/main/k", "node", "", ""},
	} {
		size, body := r.vault.View().Size(), ""
		if c.method != "GET" {
			body = `{"vault":"main"}`
		}
		a, text := r.do(t, c.method, c.path, strings.NewReader(body), "User-Agent", c.agent, "Prefer", c.prefer, "Content-Type", "application/json")
		named := strings.Contains(text, c.refused+" is too old") && strings.Contains(text, "upgrade it to 0.5.0 or later")
		if named != (c.refused != "") || (a.StatusCode == http.StatusOK) == named || r.vault.View().Size() != size {
			t.Errorf("%+v: %s: %s", c, a.Status, text)
		}
	}
}
