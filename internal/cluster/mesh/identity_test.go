package mesh_test

import (
	"bytes"
	"crypto/rand"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"

	"graven/internal/cluster/mesh"
)

// files are a node's certificate, key and authorities.
type files struct{ dir string }

func (f files) name(file string) string { return filepath.Join(f.dir, file) }

func (f files) write(t *testing.T, file string, text []byte) {
	t.Helper()
	if err := os.WriteFile(f.name(file), text, 0o600); err != nil {
		t.Fatal(err)
	}
}

func (f files) renew(t *testing.T, ca authority, name string) {
	t.Helper()
	cert, key := ca.issue(t, name, time.Now())
	f.write(t, "node.crt", cert)
	f.write(t, "node.key", key)
}

func (f files) load() (mesh.Identity, error) {
	return mesh.LoadIdentity(f.name("node.crt"), f.name("node.key"), f.name("ca.crt"))
}

// TestNewAuthority replaces the authority of a cluster that runs, in the order that doc.go says.
func TestNewAuthority(t *testing.T) {
	first, second := newAuthority(t), newAuthority(t)
	both := append(bytes.Clone(first.cert), second.cert...)
	var nodes []*node
	var dirs []files
	for i, name := range []string{"a", "b"} {
		f := files{t.TempDir()}
		f.renew(t, first, name)
		f.write(t, "ca.crt", first.cert)
		who, err := f.load()
		if err != nil {
			t.Fatal(err)
		}
		nodes, dirs = append(nodes, start(t, mesh.NodeID(i+1), who, nil)), append(dirs, f)
	}
	a, b := nodes[0], nodes[1]
	meetAgain := func(step string) {
		t.Helper()
		a.RemovePeer(2)
		b.RemovePeer(1)
		introduce(a, b)
		b.hears(t, a, step)
		a.hears(t, b, step)
	}
	meetAgain("the first authority")
	for _, f := range dirs {
		f.write(t, "ca.crt", both)
	}
	meetAgain("both are trusted")
	dirs[0].renew(t, second, "a")
	meetAgain("a has a certificate of the second")
	dirs[1].renew(t, second, "b")
	for _, f := range dirs {
		f.write(t, "ca.crt", second.cert)
	}
	meetAgain("only the second is trusted")

	// Half of a change, or nonsense, changes nothing but the log.
	cert, _ := second.issue(t, "a", time.Now())
	dirs[0].write(t, "node.crt", cert)
	meetAgain("the key is still to come")
	a.log.says(t, "the old ones stay in use", "private key does not match")

	// A node that was forgotten in all this is out.
	dirs[1].renew(t, first, "b")
	a.RemovePeer(2)
	b.RemovePeer(1)
	introduce(a, b)
	a.log.says(t, "peer=b", "unknown authority")
}

func TestLoadIdentityRefuses(t *testing.T) {
	ca := newAuthority(t)
	for _, c := range []struct {
		name  string
		spoil func(files)
		says  string
	}{
		{"no certificate", func(f files) { os.Remove(f.name("node.crt")) }, "the node's certificate: open"},
		{"no authorities", func(f files) { f.write(t, "ca.crt", []byte("none")) }, "CA certificates: no certificate found"},
		{"key of another", func(f files) { _, key := ca.issue(t, "a", time.Now()); f.write(t, "node.key", key) }, "does not match"},
		{"certificate of an authority", func(f files) { f.write(t, "node.crt", ca.cert); f.write(t, "node.key", ca.key) }, "names 0 nodes"},
		{"key for all to read", func(f files) { os.Chmod(f.name("node.key"), 0o640) }, "chmod 600"},
	} {
		t.Run(c.name, func(t *testing.T) {
			if strings.Contains(c.says, "chmod") && runtime.GOOS == "windows" {
				t.Skip("skipped: files have no such permissions here")
			}
			f := files{t.TempDir()}
			f.renew(t, ca, "a")
			f.write(t, "ca.crt", ca.cert)
			if who, err := f.load(); err != nil || who.Name() != "a" || time.Until(who.Expires()) < 23*time.Hour {
				t.Fatalf("good files: %v", err)
			}
			c.spoil(f)
			if _, err := f.load(); err == nil || !strings.Contains(err.Error(), c.says) {
				t.Errorf("the error is %v; wanted %q in it", err, c.says)
			}
		})
	}
}

func TestIssueRefuses(t *testing.T) {
	ca, other := newAuthority(t), newAuthority(t)
	cert, key := ca.issue(t, "a", time.Now())
	issue := func(by authority, name string, validity time.Duration) error {
		_, _, err := mesh.Issue(rand.Reader, time.Now(), by.cert, by.key, 0, name, nil, validity)
		return err
	}
	for _, name := range []string{"a", "node-1", "n1.rack-2.example"} {
		if err := issue(ca, name, time.Hour); err != nil {
			t.Errorf("%q: %v", name, err)
		}
	}
	for _, name := range []string{"", "A", "1", "10.0.0.1", "a/b", "a..b", "a.", "-a", "a-", "a b", "a\n", "ä", "*.a", strings.Repeat("a", 64)} {
		if err := issue(ca, name, time.Hour); err == nil || !strings.Contains(err.Error(), "node name") {
			t.Errorf("%q: %v", name, err)
		}
	}
	for says, err := range map[string]error{
		"request a shorter validity": issue(ca, "a", 30*365*24*time.Hour),
		"for 0s":                     issue(ca, "a", 0),
		"must be in PEM format":      issue(authority{ca.cert, nil}, "a", time.Hour),
		"is not a CA certificate":    issue(authority{cert, key}, "a", time.Hour),
		"doesn't match":              issue(authority{ca.cert, other.key}, "a", time.Hour),
	} {
		if err == nil || !strings.Contains(err.Error(), says) {
			t.Errorf("the error is %v; wanted %q in it", err, says)
		}
	}
}
