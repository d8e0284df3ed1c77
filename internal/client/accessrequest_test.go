package client_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"graven/internal/client"
	"graven/internal/format/record/retention"
	"graven/internal/server/reads"
)

func TestAccessRequestHidesTheName(t *testing.T) {
	s := serveStamps(t)
	s.Class("people", "none", retention.Governance, true)
	s.Put("p/1", []byte("hers"), "people", "c-4711")
	s.Put("p/2", []byte("his"), "people", "bob")
	policy, number := s.Vault.Policy()
	policy.Reads = "strict"
	_, err := s.Vault.SetPolicy(t.Context(), policy, number)
	s.Must(err)

	request := client.PackageRequest{DataSubject: "c-4711"}
	result, err := s.export(s.c, request)
	s.Must(err)
	ledger, err := s.Store.Vault(t.Context(), "main.reads")
	s.Must(err)
	var recorded string
	for r, err := range reads.All(reads.View(ledger.View())) {
		s.Must(err)
		recorded += fmt.Sprintln(r.Query, string(r.Key))
	}
	if result.Report.Values != 1 || strings.Contains(recorded, "c-4711") || !strings.Contains(recorded, result.Report.Selection.Pseudonym) {
		t.Errorf("the package has %+v, and the read ledger %q", result.Report.Counts, recorded)
	}
	for words, header := range map[string][]string{"ignores the data subject": nil, "must be 1 to": {""}} {
		s.intercept(func(w http.ResponseWriter, r *http.Request, honest http.Handler) {
			r.Header["Graven-Data-Subject"] = header
			honest.ServeHTTP(w, r)
		})
		if _, err := s.export(s.c, request); err == nil || !strings.Contains(err.Error(), words) {
			t.Errorf("the header %q gives %v", header, err)
		}
	}
}
