package server_test

import (
	"fmt"
	"net/http/httptest"
	"path"
	"strings"
	"testing"

	"graven/internal/server"
)

// TestUploadGone: a transaction that is durable is not said to be unknown when its upload is.
func TestUploadGone(t *testing.T) {
	t.Parallel()
	r := start(t, server.Options{})
	a, _ := r.do(t, "POST", "/uploads/main", nil, "Upload-Length", "5")
	where := a.Header.Get("Location")
	r.do(t, "PATCH", where, strings.NewReader("hello"), "Upload-Offset", "0")
	send := func(r *running, as, id string) (said, string) {
		return r.ask(t, as, ledgerAPI+"Commit", fmt.Sprintf(`{"vault":"main","id":%q,"ops":[{"put":{"key":"k","upload":%q}}]}`, id, path.Base(where)))
	}
	if end, heard := send(r, token, "once"); end.Code != "" {
		t.Fatal(heard)
	}
	h, err := server.New(r.store, server.Options{Token: token}) // as if it were started again
	if err != nil {
		t.Fatal(err)
	}
	next := *r
	next.Server = httptest.NewUnstartedServer(h)
	next.Config.Protocols = r.Config.Protocols
	next.Start()
	defer next.Close()
	bob := r.grant(t, server.Grant{Actor: "bob", Roles: []string{"append"}})
	for _, c := range []struct{ as, id, code string }{
		{token, "once", "failed_precondition"},
		{token, "another", "not_found"},
		{token, "", "not_found"},
		{bob, "once", "not_found"}, // his own
	} {
		end, heard := send(&next, c.as, c.id)
		if end.Code != c.code || strings.Contains(heard, "graven.v1.Conflict") != (c.code == "failed_precondition") {
			t.Errorf("id %q: %s, wanted %s", c.id, heard, c.code)
		}
	}
}

// TestHushedConflict: who may only write hears that a condition does not hold, and not why.
func TestHushedConflict(t *testing.T) {
	t.Parallel()
	r := start(t, server.Options{})
	r.put(t, "a", "1")
	bob := r.grant(t, server.Grant{Actor: "bob", Roles: []string{"append"}})
	end, heard := r.ask(t, bob, ledgerAPI+"Commit", `{"vault":"main","ops":[{"put":{"key":"a","text":"2","if":{"absent":true}}}]}`)
	if end.Code != "failed_precondition" || !strings.Contains(heard, `"graven.v1.Conflict","value":""`) {
		t.Errorf("%s", heard)
	}
}
