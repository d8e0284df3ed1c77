package main

import (
	"encoding/json"
	"encoding/pem"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"graven/cmd/graven/internal/cli"
	"graven/internal/engine/vault"
	"graven/internal/format/proof/tsa/tsatest"
	"graven/internal/format/record/retention"
	"graven/internal/format/record/stamping"
	"graven/internal/oversight/timestamps"
	"graven/internal/testkit/tally"
)

// loopbackAuthority starts an authority, and returns its URL and the file with its root.
func loopbackAuthority(t *testing.T) (url, root string) {
	authority := tsatest.New(time.Now)
	web := httptest.NewServer(authority)
	t.Cleanup(web.Close)
	root = filepath.Join(t.TempDir(), "root.pem")
	if err := os.WriteFile(root, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: authority.Root.Raw}), 0o600); err != nil {
		t.Fatal(err)
	}
	return web.URL, root
}

func (m *machines) sql(node, body string) {
	m.t.Helper()
	token, err := os.ReadFile(m.path("token"))
	if err != nil {
		m.t.Fatal(err)
	}
	r, err := http.NewRequestWithContext(m.t.Context(), http.MethodPost, "http://"+m.nodes[node].api+"/sql/main", strings.NewReader(body))
	if err != nil {
		m.t.Fatal(err)
	}
	r.Header.Set("Authorization", "Bearer "+strings.TrimSpace(string(token)))
	a, err := http.DefaultClient.Do(r)
	if err != nil {
		m.t.Fatal(err)
	}
	defer a.Body.Close()
	if a.StatusCode != http.StatusOK {
		m.t.Fatalf("%s: %s", body, a.Status)
	}
}

// stampedOnce gives a vault an authority and a stamp. The schedule that it returns has already been closed.
func stampedOnce(t *testing.T, v *vault.Vault) *timestamps.Schedule {
	t.Helper()
	authority := tsatest.New(time.Now)
	web := httptest.NewServer(authority)
	defer web.Close()
	schedule := timestamps.NewSchedule(timestamps.ScheduleOptions{})
	schedule.Close()
	settings := stamping.Settings{Authorities: []stamping.Authority{{URL: web.URL, Roots: [][]byte{authority.Root.Raw}}}}
	_, err := schedule.Manager(v).Set(t.Context(), settings, retention.Change{})
	if err == nil {
		_, err = schedule.Manager(v).Stamp(t.Context())
	}
	if err != nil {
		t.Fatal(err)
	}
	return schedule
}

// TestServeStampsWhatItFinds starts a server on records that were written without one, and sends it no request.
func TestServeStampsWhatItFinds(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	url, root := loopbackAuthority(t)
	store := filepath.Join(t.TempDir(), "store")
	mustRun(t, store, "init")
	mustRun(t, store, "timestamp", "set", "--tsa", url, "--tsa-root", root, "--every", "1d")
	mustRun(t, store, "put", "root.pem", root)
	server, _ := startServer(t, store, "serve", "--listen", "127.0.0.1:0", "--drain", "0s")
	server.Await(t, func() error {
		if status := mustRun(t, store, "timestamp", "status", "-o", "json"); !allStamped(status) {
			return fmt.Errorf("the records were not stamped: %s", status)
		}
		return nil
	})
	if err := server.Stop(); err != nil {
		t.Error(err)
	}
}

func allStamped(out string) bool {
	var status stamping.Status
	return json.Unmarshal([]byte(out), &status) == nil && status.Newest != nil && status.Waiting.IsZero()
}

// TestClusterTimestamps lets the schedule outlive a leader, and asks a follower for everything else.
func TestClusterTimestamps(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	m := newMachines(t, "a", "b", "c")
	url, root := loopbackAuthority(t)
	if err := os.WriteFile(m.path("trade"), []byte("buy 100"), 0o600); err != nil {
		t.Fatal(err)
	}
	m.expect("a", cli.ExitOK, "", "timestamp", "set", "--tsa", url, "--tsa-root", root, "--every", "1s")
	m.eventually("b", allStamped, "timestamp", "status", "-o", "json")

	first := m.leader("a")
	m.stop(first, syscall.SIGTERM)
	var rest []string
	for name := range m.nodes {
		if name != first.name {
			rest = append(rest, name)
		}
	}
	follower := rest[0]
	m.expect(follower, cli.ExitOK, "", "put", "trade", m.path("trade"))
	m.sql(follower, `[{"sql":"CREATE TABLE orders (id int PRIMARY KEY)"},{"sql":"INSERT INTO orders VALUES (1)"}]`)
	m.eventually(follower, allStamped, "timestamp", "status", "-o", "json")
	if m.leader(follower).name == follower {
		follower = rest[1]
	}
	m.expect(follower, cli.ExitOK, "", "timestamp", "renew", "--hash", "sha512")
	m.expect(follower, cli.ExitOK, "", "evidence", "trade", "--out", m.path("trade.ers"))
	m.expect(follower, cli.ExitOK, "tables=1 rows=1", "export", m.path("package"), "--audit-package", "--prefix", "trade", "--table", "orders")
	mustRun(t, "", "verify", m.path("package"), "--vkey", m.vkey, "--tsa-root", root)
}
