package server_test

import (
	"encoding/json"
	"maps"
	"slices"
	"testing"

	"graven/internal/server"
	ledger "graven/internal/server/reads"
)

// A proof of a key's history or past is filed with the reads of the log, and still counts as a request for that key.
func TestKeysNamedInProofs(t *testing.T) {
	t.Parallel()
	r := start(t, server.Options{})
	r.put(t, "first", "1")
	recordReads(t, r.vault, false)
	for _, subject := range []string{`history:{"key":"two  spaces"}`, `past:{"key":"first","at":3}`, "record:2"} {
		body, _ := json.Marshal(map[string]string{"vault": "main", "subject": subject})
		if end, _ := r.ask(t, token, ledgerAPI+"Prove", string(body)); end.Code != "" {
			t.Fatalf("%s: %+v", subject, end)
		}
	}
	own, err := r.store.Vault(t.Context(), "main"+ledger.Suffix)
	if err != nil {
		t.Fatal(err)
	}
	named, err := ledger.NamedInProofs(ledger.View(own.View()))
	if got := slices.Sorted(maps.Keys(named)); err != nil || !slices.Equal(got, []string{"first", "two  spaces"}) {
		t.Errorf("the proofs name %q, %v", got, err)
	}
}
