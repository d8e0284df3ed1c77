package server_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"graven/internal/server"
)

func TestSlipsReachTheCaller(t *testing.T) {
	t.Parallel()
	r := start(t, server.Options{})
	const rules, bind = "POST /graven.v1.RetentionService/", "PUT /retention/main/bindings"
	const grant = "POST " + adminAPI + "CreateGrant"
	for _, c := range []struct{ request, body, warning string }{
		{"PUT /values/main/k?_=1", "v", ""},
		{rules + "SetClass", `{"vault":"main","class":{"name":"people","keep":"1y6mo","mode":"governance","encrypt":true}}`, ""},
		{bind, `{"class":"people","scope":{"kind":"table","value":"staf"}}`, "does not exist"},
		{bind, `{"class":"people","scope":{"kind":"prefix","value":"staff/"}}`, ""},
		{"PUT /values/main/staff/1", "v", ""},
		{grant, `{"vault":"main","grant":{"credential":"cert:dns:ann","actor":"ann","roles":["read"]}}`, ""},
		{grant, `{"vault":"main","grant":{"credential":"cert:dns:ann","actor":"ann","roles":["append"]}}`, "replaces"},
		{grant, `{"vault":"main","grant":{"actor":"bob","roles":["read"],"prefix":"a/*"}}`, "no wildcards"},
		{grant, `{"vault":"main","grant":{"actor":"bob","tables":[{"table":"sales.*","actions":["select"]}]}}`, "no tables"},
	} {
		method, path, _ := strings.Cut(c.request, " ")
		answer, body := r.do(t, method, path, strings.NewReader(c.body), "Content-Type", "application/json")
		got := answer.Header.Get("Graven-Warning")
		if answer.StatusCode != http.StatusOK || !strings.Contains(got, c.warning) || (got == "") != (c.warning == "") {
			t.Errorf("%s %s: status %d and warning %q, expected %q: %s", c.request, c.body, answer.StatusCode, got, c.warning, body)
		}
		if strings.HasPrefix(path, "/values/") && !strings.Contains(body, c.warning) {
			t.Errorf("%s: the receipt lacks the warning: %s", c.request, body)
		}
	}
}

func TestMistakenRulesAreRefused(t *testing.T) {
	t.Parallel()
	r := start(t, server.Options{})
	const hold = `{"vault":"main","matter":"m","reason":"r","scope":{"kind":"prefix","value":%q},"future":%t}`
	for _, c := range []struct {
		method, body, says string
		status             int
	}{
		{"SetClass", `{"vault":"main","class":{"name":"c","keep":"18m","mode":"governance"}}`, "18mo", http.StatusBadRequest},
		{"SetClass", `{"vault":"main","class":{"name":"c","keep":"none","pruneAfter":"6m","mode":"governance"}}`, "6mo", http.StatusBadRequest},
		{"SetClass", `{"vault":"main","class":{"name":"c","keep":"18 minutes","mode":"governance"}}`, "seq", http.StatusOK},
		{"GetRetention", `{"vault":"main"}`, `"freeExpired":true`, http.StatusOK},
		{"PlaceHold", fmt.Sprintf(hold, "a/*", true), "no wildcards", http.StatusBadRequest},
		{"PlaceHold", fmt.Sprintf(hold, "a/", false), "future", http.StatusNotFound},
		{"PlaceHold", fmt.Sprintf(hold, "a/", true), "seq", http.StatusOK},
	} {
		answer, body := r.do(t, http.MethodPost, "/graven.v1.RetentionService/"+c.method, strings.NewReader(c.body), "Content-Type", "application/json")
		if answer.StatusCode != c.status || !strings.Contains(strings.ReplaceAll(body, `": `, `":`), c.says) {
			t.Errorf("%s %s: status %d, expected %d and %q: %s", c.method, c.body, answer.StatusCode, c.status, c.says, body)
		}
	}
}

func TestWriteOnceRuleNeedsBothSpellings(t *testing.T) {
	t.Parallel()
	r := start(t, server.Options{})
	policy, _ := r.vault.Policy()
	for _, c := range []struct {
		prefix, says string
		status       int
	}{{"caf\u00e9/", "make both write-once", http.StatusBadRequest}, {"cafe\u0301/", "seq", http.StatusOK}} {
		policy.AddOnce(c.prefix)
		text, _ := policy.Append(nil)
		answer, body := r.do(t, "PUT", "/policy/main?after=0", strings.NewReader(string(text)), "Content-Type", "application/json")
		if answer.StatusCode != c.status || !strings.Contains(body, c.says) {
			t.Errorf("%+q: status %d: %s", c.prefix, answer.StatusCode, body)
		}
	}
}

func TestAReasonInTheQueryIsRefused(t *testing.T) {
	t.Parallel()
	r := start(t, server.Options{})
	for _, c := range []struct{ request, body, refusal string }{
		{"PUT /values/main/k?reason=", "v", ""},
		{"PUT /values/main/k?season=late", "v", ""},
		{"GET /values/main/k?reason=late", "", ""},
		{"PUT /values/main/k?reason=late", "w", "header Graven-Reason"},
		{"PUT /values/main/k?subject=ann", "w", "header Graven-Data-Subject"},
		{"PUT /values/main/k?claimed_actor=ann", "w", "header Graven-Claimed-Actor"},
		{"DELETE /values/main/k?Reason=late", "", "header Graven-Reason"},
		{"POST /graven.v1.LedgerService/Commit?reason=late", `{"vault":"main","ops":[{"put":{"key":"k","text":"w"}}]}`, "would not be recorded"},
	} {
		method, path, _ := strings.Cut(c.request, " ")
		answer, body := r.do(t, method, path, strings.NewReader(c.body), "Content-Type", "application/json")
		if refused := answer.StatusCode == http.StatusBadRequest; refused != (c.refusal != "") || !strings.Contains(body, c.refusal) {
			t.Errorf("%s: status %d, expected the refusal %q: %s", c.request, answer.StatusCode, c.refusal, body)
		}
	}
	if _, body := r.do(t, http.MethodGet, "/values/main/k", nil); body != "v" {
		t.Errorf("the value is %q", body)
	}
}
