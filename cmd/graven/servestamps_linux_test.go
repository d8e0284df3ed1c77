package main

import (
	"os"
	"path/filepath"
	"testing"

	"graven/internal/testkit/tally"
)

// TestTenantPackage gets an audit package through the gateway.
func TestTenantPackage(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	setEnv(t, "GRAVEN_TOKEN", tenantsToken)
	m := startTenants(t, []string{"acme"}, nil)
	_, root := loopbackAuthority(t)
	dir := filepath.Join(t.TempDir(), "package")
	remote := []string{"--server", m.URL + "/t/acme", "--vkey", m.vkeys["acme"]}
	mustRun(t, "", append(remote, "put", "root.pem", root)...)
	mustRun(t, "", append(remote, "export", dir, "--audit-package")...)
	mustRun(t, "", "verify", dir, "--vkey", m.vkeys["acme"])

	out, err := command(t, "", append(remote, "export", dir+"2", "--audit-package", "--hold", "no-matter")...).CombinedOutput()
	if left, _ := os.ReadDir(filepath.Dir(dir)); err == nil || len(left) != 1 {
		t.Errorf("a refused export ends with %v, and leaves %v:\n%s", err, left, out)
	}
}
