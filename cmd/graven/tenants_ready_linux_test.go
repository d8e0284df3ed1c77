package main

import (
	"net/http"
	"os"
	"path/filepath"
	"testing"
	"time"
)

// TestTenantsReadiness follows /readyz of a real server while its only tenant goes away.
func TestTenantsReadiness(t *testing.T) {
	m := startTenants(t, []string{"acme"}, nil)
	defer m.end(t)
	await := func(code int) {
		t.Helper()
		for deadline := time.Now().Add(time.Minute); ; time.Sleep(50 * time.Millisecond) {
			a, text := m.ask(t, "GET", "/readyz", "")
			if a.StatusCode == code {
				return
			}
			if time.Now().After(deadline) {
				t.Fatalf("/readyz answers %s %q, expected %d", a.Status, text, code)
			}
		}
	}
	await(http.StatusOK)
	if a, text := m.ask(t, "GET", "/t/acme/log/main/checkpoint", ""); a.StatusCode != http.StatusOK {
		t.Fatalf("the server is ready, but its tenant answers %s %q", a.Status, text)
	}
	// A folder whose name is no tenant's name is not served.
	if err := os.Rename(filepath.Join(m.folder, "acme"), filepath.Join(m.folder, "Moved Away")); err != nil {
		t.Fatal(err)
	}
	await(http.StatusServiceUnavailable)
}
