package main

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"graven/internal/testkit/tally"
)

func TestASharedBatchLosesOnlyItsErasedPerson(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	s := newEventStore(t)
	var lines []string
	for _, user := range []string{"ann", "bob", "cy", "dee", "eve"} {
		lines = append(lines, fmt.Sprintf(`{"time":"2021-03-01T10:00:00Z","user":%q}`+"\n", user))
	}
	mustRun(t, s.store, "retention", "set", "people", "--encrypt")
	mustRun(t, s.store, "events", "set", "app", "--class", "people", "--subject-field", "user")
	mustRun(t, s.store, "events", "add", "app", s.write("input", strings.Join(lines, "")))
	wantParts(t, mustRun(t, s.store, "shred", "--data-subject", "bob", "--reason", "asked"), "stream app: 1 event")
	key, _, _ := strings.Cut(mustRun(t, s.store, "list", "events/app/"), "\n")
	key = strings.Fields(key)[0]
	batch := mustRun(t, s.store, "get", key)
	others := strings.Join(slices.Delete(lines, 1, 2), "")
	if strings.Contains(batch, "bob") || strings.Count(batch, "\n") != 5 {
		t.Fatalf("the batch is %q", batch)
	}

	if _, err := exec.LookPath("openssl"); err == nil {
		rescueInto(t, filepath.Join(s.store, "vaults", "main"), s.path("rescued"))
		plain, _ := filepath.Glob(s.path("rescued/plain/*")) // the pattern is valid
		if text, err := os.ReadFile(plain[0]); err != nil || len(plain) != 1 || string(text) != batch {
			t.Errorf("rescue.sh writes %q with %q: %v", plain, text, err)
		}
	}
	for _, place := range [][]string{nil, s.serve()} {
		found, verdict := s.said(place, "events", "search", "app")
		got, _ := s.said(place, "get", key)
		if found != others || got != batch || !strings.Contains(verdict, "may have had matches: 1.") {
			t.Errorf("a search finds %q and says %q, and get prints %q", found, verdict, got)
		}
	}
}
