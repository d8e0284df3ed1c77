package main

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"graven/internal/testkit/tally"
)

// TestTenantsReadiness follows /readyz of a real server while its only tenant goes away.
func TestTenantsReadiness(t *testing.T) {
	t.Parallel()
	m := startTenants(t, []string{"acme"}, nil)
	defer m.end(t)
	m.await(t, "/readyz", http.StatusOK)
	if a, text := m.ask(t, "GET", "/t/acme/log/main/checkpoint", ""); a.StatusCode != http.StatusOK {
		t.Fatalf("the server is ready, but its tenant answers %s %q", a.Status, text)
	}
	// A folder whose name is no tenant's name is not served.
	if err := os.Rename(filepath.Join(m.folder, "acme"), filepath.Join(m.folder, "Moved Away")); err != nil {
		t.Fatal(err)
	}
	m.await(t, "/readyz", http.StatusServiceUnavailable)
}

// TestTenantsDamagedIsNotReady gives a server one tenant, whose worker runs but cannot open its vault.
func TestTenantsDamagedIsNotReady(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	m := startTenants(t, nil, nil)
	defer m.end(t)
	staged := filepath.Join(m.folder, "Not Served Yet")
	mustRun(t, staged, "init")
	if err := os.WriteFile(filepath.Join(staged, "vaults/main/log/log-0000000000000000.jsonl"), []byte("junk\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := os.Rename(staged, filepath.Join(m.folder, "acme")); err != nil {
		t.Fatal(err)
	}
	m.await(t, "/t/acme/livez", http.StatusOK)
	for _, path := range []string{"/t/acme/readyz", "/readyz"} {
		if a, text := m.ask(t, "GET", path, ""); a.StatusCode != http.StatusServiceUnavailable {
			t.Errorf("%s answers %s %q, expected 503", path, a.Status, text)
		}
	}
}

// await asks for a path until the answer has a status code.
func (m *manyTenants) await(t *testing.T, path string, code int) {
	t.Helper()
	m.cmd.Await(t, func() error {
		if a, text := m.ask(t, "GET", path, ""); a.StatusCode != code {
			return fmt.Errorf("%s answers %s %q, expected %d", path, a.Status, text, code)
		}
		return nil
	})
}

// awaitLog waits until the server has logged a text.
func (m *manyTenants) awaitLog(t *testing.T, text string) {
	t.Helper()
	m.cmd.Await(t, func() error {
		if !strings.Contains(m.cmd.Logged(), text) {
			return fmt.Errorf("the server has not logged %q", text)
		}
		return nil
	})
}
