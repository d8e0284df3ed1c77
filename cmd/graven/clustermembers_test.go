package main

import (
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	"graven/cmd/graven/internal/cli"
	"graven/internal/testkit/proctest"
	"graven/internal/testkit/tally"
)

// TestSignedMembers switches three processes to signed changes, mistypes an address, renews
// certificates, and replaces a node under its old name.
func TestSignedMembers(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	m := foundMachines(t, func(m *machines) { // as a release up to 0.5.0 makes the tickets
		for name := range m.nodes {
			var ticket map[string]json.RawMessage
			file := m.path("tickets/" + name + "/cluster.json")
			cli.Must(json.Unmarshal(readFile(t, file), &ticket))
			if ticket["membership"] == nil {
				t.Fatal("the ticket of a new cluster has no signed membership")
			}
			delete(ticket, "membership")
			text, err := json.Marshal(ticket)
			cli.Must(errors.Join(err, os.WriteFile(file, text, 0o600)))
		}
	}, "a", "b", "c")
	authority := "--authority=" + m.path("tickets/authority")
	try := func(args ...string) (string, int) {
		args = append([]string{"--server", "http://" + m.nodes["a"].api, "--token-file", m.path("token"), "cluster"}, args...)
		return tryRun(t, "", args...)
	}
	refused := func(says string, args ...string) {
		t.Helper()
		if out, code := try(args...); code == 0 || !strings.Contains(out, says) || strings.Contains(out, "graven list") {
			t.Errorf("%v: exit code %d, expected %q in\n%s", args, code, says, out)
		}
	}
	// On a busy machine, a node may seem silent for a moment.
	succeeds := func(says string, args ...string) {
		t.Helper()
		proctest.Eventually(t, func() error {
			if out, code := try(args...); code != 0 || !strings.Contains(out, says) {
				return fmt.Errorf("%v: exit code %d, expected %q in\n%s", args, code, says, out)
			}
			return nil
		})
	}
	shows := func(text string) { t.Helper(); succeeds(text, "status") }
	shows("changes are not signed")
	refused("lists the nodes", "remove", "typo")
	mustRun(t, "", "cluster", "new", m.path("other"), "--node", "a="+m.nodes["a"].peers)
	refused("does not trust it", "sign-changes", "--authority", m.path("other/authority"))
	succeeds("", "sign-changes", authority)
	shows("changes are signed")
	refused("--authority", "remove", "b")
	refused("--authority", "address", "b", freeAddress(t))
	refused("lists the nodes", "remove", "typo", authority)
	refused(`is the address of node "a"`, "add", "d", "--address", m.nodes["a"].peers, authority)
	refused("lower-case", "add", "D", "--address", freeAddress(t), authority)

	b, c := m.nodes["b"], m.nodes["c"]
	succeeds("", "address", "b", freeAddress(t), authority)
	shows("still reached at " + b.peers)

	mustRun(t, "", "cluster", "renew", m.path("tickets/b"), "--days", "7", authority)
	shows("node b: its certificate expires")
	pair, err := tls.LoadX509KeyPair(m.path("tickets/b/node.pem"), m.path("tickets/b/node.key"))
	if err != nil || time.Until(pair.Leaf.NotAfter) > 8*24*time.Hour {
		t.Fatalf("the renewed certificate: %v", err)
	}

	// The majority now depends on the node whose address is wrong, and whose certificate is new.
	m.stop(c, syscall.SIGTERM)
	succeeds("", "remove", "c", authority)
	succeeds("", "address", "b", b.peers, authority)
	for _, name := range []string{"store-c", "tickets/c"} {
		if err := os.RemoveAll(m.path(name)); err != nil {
			t.Fatal(err)
		}
	}
	succeeds("", "add", "c", "--address", c.peers, authority)
	m.start(c)
	if ticket, err := os.ReadFile(m.path("tickets/c/cluster.json")); err != nil || !strings.Contains(string(ticket), "graven cluster membership 1") {
		t.Errorf("the new node's ticket has no signed membership (%v)", err)
	}
}
