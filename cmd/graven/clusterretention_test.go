package main

import (
	"bytes"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"graven/cmd/graven/internal/cli"
	"graven/internal/testkit/proctest"
	"graven/internal/testkit/tally"
)

// at runs a command against a node, and returns its exit code and all that it printed.
func (m *machines) at(node string, args ...string) (int, string) {
	out, code := tryRun(m.t, "", append(args, "--server", "http://"+m.nodes[node].api, "--token-file", m.path("token"), "--vkey", m.vkey)...)
	return code, out
}

func (m *machines) expect(node string, code int, text string, args ...string) string {
	m.t.Helper()
	got, out := m.at(node, args...)
	if got != code || !strings.Contains(out, text) {
		m.t.Fatalf("graven %s at node %s ends with %d, expected %d and %q:\n%s", strings.Join(args, " "), node, got, code, text, out)
	}
	return out
}

// eventually repeats a command until what it prints is accepted.
func (m *machines) eventually(node string, accept func(out string) bool, args ...string) (out string) {
	m.t.Helper()
	proctest.Eventually(m.t, func() error {
		var code int
		if code, out = m.at(node, args...); code != cli.ExitOK || !accept(out) {
			return fmt.Errorf("graven %s at node %s still ends with %d:\n%s", strings.Join(args, " "), node, code, out)
		}
		return nil
	})
	return out
}

// filesMatching searches every byte of the nodes' stores.
func (m *machines) filesMatching(match func(content []byte) bool) (names []string) {
	m.t.Helper()
	for node := range m.nodes {
		err := filepath.WalkDir(m.path("store-"+node), func(name string, e fs.DirEntry, err error) error {
			if err != nil || !e.Type().IsRegular() {
				return err
			}
			content, err := os.ReadFile(name)
			if match(content) {
				names = append(names, name)
			}
			return err
		})
		if err != nil {
			m.t.Fatal(err)
		}
	}
	return names
}

// TestClusterRetention runs the commands of retention against three processes, of which one is down for the shred.
func TestClusterRetention(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	m := newMachines(t, "a", "b", "c")
	const plain = "a plaintext to search for"
	if err := os.WriteFile(m.path("trade"), []byte(plain), 0o600); err != nil {
		t.Fatal(err)
	}
	m.expect("a", cli.ExitOK, "", "retention", "set", "trades", "--keep", "6y", "--mode", "compliance", "--encrypt")
	m.expect("b", cli.ExitOK, "", "retention", "set", "people", "--keep", "1s", "--mode", "compliance", "--encrypt")
	m.expect("b", cli.ExitOK, "", "put", "t/1", m.path("trade"), "--class", "trades", "--data-subject", "c-1")
	m.expect("c", cli.ExitOK, "", "put", "p/1", m.path("trade"), "--class", "people", "--data-subject", "c-4711")
	m.expect("a", cli.ExitOK, plain, "get", "p/1")
	m.expect("c", cli.ExitDenied, "6 years", "shred", "--data-subject", "c-1")
	m.expect("a", cli.ExitOK, "", "hold", "place", "case-17", "--prefix", "p/", "--reason", "a lawsuit")
	dataKey := regexp.MustCompile(`data key ([0-9a-f]{32})`).FindStringSubmatch(m.expect("b", cli.ExitOK, "case-17", "retention", "show", "p/1"))[1]
	mustRun(t, m.path("store-c"), "keyring", "backup", m.path("keys"), "--recovery-key", recoveryPub)

	m.stop(m.nodes["c"], syscall.SIGTERM)
	m.expect("b", cli.ExitDenied, "case-17", "shred", "--data-subject", "c-4711")
	m.expect("a", cli.ExitOK, "", "hold", "release", "case-17", "--reason", "settled")
	shred := []string{"shred", "--data-subject", "c-4711"}
	m.eventually("b", func(out string) bool { return strings.Contains(out, `node "c" has not confirmed`) }, shred...)
	m.start(m.nodes["c"])
	report := m.eventually("a", func(out string) bool { return !strings.Contains(out, "has not confirmed") }, shred...)
	if !strings.Contains(report, m.path("keys")) {
		t.Errorf("the report does not name the keyring backup of node c:\n%s", report)
	}
	m.expect(m.leader("a").name, cli.ExitOK, "freed in 1 block", "dispose")
	for name := range m.nodes {
		m.expect(name, cli.ExitNotFound, "erased by record", "get", "p/1")
	}
	m.expect("c", cli.ExitOK, plain, "get", "t/1")

	for _, n := range m.nodes {
		m.stop(n, syscall.SIGKILL)
	}
	erased := 0
	if files := m.filesMatching(func(content []byte) bool {
		_, after, listed := bytes.Cut(content, []byte("\n"+dataKey+" "))
		if bytes.HasPrefix(after, []byte("shredded ")) {
			erased, listed = erased+1, false
		}
		return listed || bytes.Contains(content, []byte(plain)) || bytes.Contains(content, []byte("c-4711"))
	}); len(files) > 0 || erased < 2 {
		t.Errorf("the plaintext, the subject or its key is in %q, and %d keyrings list the key as shredded", files, erased)
	}
}
