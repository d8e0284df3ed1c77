package main

import (
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"graven/internal/testkit/proctest"
	"graven/internal/testkit/tally"
)

// TestTenantConnections lets a confined worker reach a time-stamp authority only once the operator allows it.
func TestTenantConnections(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	setEnv(t, "GRAVEN_TOKEN", tenantsToken)
	allowed := filepath.Join(t.TempDir(), "allowed")
	url, root := loopbackAuthority(t)
	address := strings.TrimPrefix(url, "http://")
	if err := os.WriteFile(allowed, []byte("beta="+address+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	m := startTenants(t, []string{"acme"}, nil, "--allow-connect-file", allowed)
	defer m.end(t)
	stamp := func() ([]byte, error) {
		remote := []string{"--server", m.URL + "/t/acme", "--vkey", m.vkeys["acme"], "timestamp"}
		if out, err := command(t, "", append(remote, "set", "--tsa", url, "--tsa-root", root)...).CombinedOutput(); err != nil {
			return out, err
		}
		return command(t, "", append(remote, "now")...).CombinedOutput()
	}
	if out, err := stamp(); err == nil || !strings.Contains(string(out), "--allow-connect acme="+address) {
		t.Errorf("before it is allowed, a stamp ends with %v:\n%s", err, out)
	}
	if err := os.WriteFile(allowed, []byte("acme="+address+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	if out, err := stamp(); err != nil {
		t.Errorf("after it is allowed, a stamp ends with %v:\n%s", err, out)
	}
}

// TestTenantHangs stops a worker. A request that waits for it is answered by the next one.
func TestTenantHangs(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	m := startTenants(t, []string{"acme"}, nil, "--worker-timeout", "1s")
	m.await(t, "/t/acme/readyz", http.StatusOK)
	stopped := m.process(t, "worker acme")
	if err := stopped.Signal(syscall.SIGSTOP); err != nil {
		t.Fatal(err)
	}
	proctest.Eventually(t, func() error { // a thread can still answer until it has taken the signal
		threads, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/status", stopped.Pid))
		for _, name := range threads {
			if status, err := os.ReadFile(name); err == nil && !strings.Contains(string(status), "State:\tT") {
				return fmt.Errorf("%s does not say that the thread is stopped", name)
			}
		}
		return nil
	})
	m.await(t, "/t/acme/status", http.StatusOK)
	if a, text := m.ask(t, "PUT", "/t/acme/values/main/a", "x"); a.StatusCode != http.StatusOK {
		t.Errorf("%s: %s", a.Status, text)
	}
	if m.process(t, "worker acme").Pid == stopped.Pid {
		t.Error("the stopped worker is still there")
	}
	if said := m.end(t); !strings.Contains(said, `hangs and is killed" process="worker acme"`) {
		t.Errorf("the server said: %s", said)
	}
}

func TestTenantSettingsAreDirectories(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	dir, ticket := t.TempDir(), t.TempDir()
	file := filepath.Join(ticket, "cluster.json")
	if err := errors.Join(os.WriteFile(file, []byte("mistake\n"), 0o600), os.Mkdir(filepath.Join(dir, "secrets"), 0o700)); err != nil {
		t.Fatal(err)
	}
	for flags, want := range map[string]string{
		"--passphrase-file " + file:                                  "expected a directory",
		"--signer-socket " + file + ".missing":                       "expected a directory",
		"--master-key-file " + dir + "/secrets":                      "is inside --tenants",
		"--cluster " + ticket:                                        "is a ticket",
		"--cluster " + t.TempDir() + " --cluster-listen 127.0.0.1:1": "expected HOST:0",
		"--allow-connect witness.example":                            "expected [TENANT=]HOST:PORT",
		"--allow-connect-file " + file:                               "line 1",
	} {
		args := append([]string{"serve", "--tenants", dir, "--listen", "127.0.0.1:0", "--token-file", file + ".missing"}, strings.Fields(flags)...)
		var out strings.Builder
		if code := runFor(t.Context(), t, args, strings.NewReader(""), &out, &out); code != 2 || !strings.Contains(out.String(), want) {
			t.Errorf("%s: exit code %d, expected 2 and %q: %s", flags, code, want, &out)
		}
	}
}
