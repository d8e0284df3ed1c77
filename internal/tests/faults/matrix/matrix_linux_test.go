package matrix

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"graven/internal/client"
	"graven/internal/format/record"
	"graven/internal/testkit/proctest"
	"graven/internal/testkit/tally"
)

var deployments = []deployment{
	{name: "machine"},
	{name: "tenant", tenant: true},
	{name: "cluster", replicated: true},
	{name: "replicated-tenant", tenant: true, replicated: true},
}

// features are the rows. Each gets a new vault with its name. The last rows restart a node with more
// flags, which would slow down the others.
var features = []struct {
	name       string
	test       func(*cell)
	short      bool // it also runs in make test
	replicated bool // it is about the nodes of a cluster
}{
	{name: "health", test: testHealth, short: true},
	{name: "console", test: testConsole, short: true},
	{name: "policy", test: testPolicy, short: true},
	{name: "authority", test: testAuthority},
	{name: "roles", test: testRoles},
	{name: "retention", test: testRetention},
	{name: "shredding", test: testHoldsAndShredding},
	{name: "end", test: testEnd},
	{name: "witnesses", test: testWitnesses},
	{name: "rotation", test: testRotation, short: true},
	{name: "snapshots", test: testSnapshots},
	{name: "backup", test: testBackup},
	{name: "read-ledger", test: testReadLedger},
	{name: "sql", test: testSQL},
	{name: "timestamps", test: testTimestamps},
	{name: "renewal", test: testRenewal, replicated: true},
	{name: "join", test: testJoin, replicated: true},
	{name: "check", test: testCheck},
	{name: "signer", test: testSigner},
	{name: "passphrase", test: testPassphrase},
}

// TestFeatures uses every feature in every kind of deployment, while the servers run. In a cluster it
// sends commands to a follower, and looks for their effect on every node.
func TestFeatures(t *testing.T) {
	tally.FromCI(t)
	program := proctest.Program(t)
	for _, d := range deployments {
		t.Run(d.name, func(t *testing.T) {
			t.Parallel()
			s := newSite(t, program, d)
			for _, f := range features {
				if (f.short || !testing.Short()) && (d.replicated || !f.replicated) {
					t.Run(f.name, func(t *testing.T) { f.test(newCell(t, s, f.name)) })
				}
			}
		})
	}
}

// Exit codes of the command.
const (
	exitFailed   = 1 // a proof is invalid, or data is damaged
	exitGone     = 3 // not found, or erased
	exitDenied   = 4
	exitConflict = 6
)

// cell is one feature in one deployment.
type cell struct {
	*site
	t     *testing.T
	vault string
	vkey  string // the vault's first verifier key, which is all that its clients are told
	entry *node  // gets the commands; in a cluster it is a follower
}

func newCell(t *testing.T, s *site, vault string) *cell {
	c := &cell{site: s, t: t, vault: vault, entry: s.nodes[0]}
	c.vkey = firstLine(s.local(t, "--server", c.entry.url, "--token-file", "token", "vault", "create", vault))
	if !s.replicated {
		return c
	}
	eventually(t, func() error {
		parts := c.admin("cluster", "residency", vault)
		i := slices.IndexFunc(s.nodes, func(n *node) bool { return strings.Contains(parts, n.name+"\t\tfollows") })
		if i < 0 || !strings.Contains(parts, "leads") {
			return fmt.Errorf("expected a leader and a follower:\n%s", parts)
		}
		c.entry = s.nodes[i]
		return nil
	})
	return c
}

func firstLine(text string) string {
	line, _, _ := strings.Cut(text, "\n")
	return line
}

// through returns the arguments of a command for a node, with the token in a file.
func (c *cell) through(n *node, tokenFile string, args []string) []string {
	where := []string{"--server", n.url, "--token-file", tokenFile, "--vault", c.vault}
	if i := slices.Index(args, "merge"); i > 0 && args[i-1] == "lane" { // its --vkey is the lane's key
		return slices.Concat(where, args, []string{"--server-vkey", c.vkey})
	}
	return slices.Concat(where, []string{"--vkey", c.vkey}, args)
}

// at runs a command through a node. It must succeed.
func (c *cell) at(n *node, args ...string) string {
	c.t.Helper()
	return c.local(c.t, c.through(n, "token", args)...)
}

// admin runs a command through the entry node. It must succeed.
func (c *cell) admin(args ...string) string {
	c.t.Helper()
	return c.at(c.entry, args...)
}

// fails runs a command that must end with an exit code.
func (c *cell) fails(want int, args ...string) string {
	c.t.Helper()
	out, code := c.run(c.t, args...)
	if code != want {
		c.t.Fatalf("graven %s: exit code %d, expected %d\n%s", strings.Join(args, " "), code, want, out)
	}
	return out
}

// failsAt is like fails, through a node.
func (c *cell) failsAt(n *node, want int, args ...string) string {
	c.t.Helper()
	return c.fails(want, c.through(n, "token", args)...)
}

func (c *cell) contains(text, want string) {
	c.t.Helper()
	if !strings.Contains(text, want) {
		c.t.Fatalf("expected %q in:\n%s", want, text)
	}
}

func (c *cell) decode(text string, into any) {
	c.t.Helper()
	if err := json.Unmarshal([]byte(text), into); err != nil {
		c.t.Fatalf("%v:\n%s", err, text)
	}
}

// file names a file of this cell.
func (c *cell) file(name string) string { return c.vault + "." + name }

// inVault returns the path of a file in a node's copy of the vault.
func (c *cell) inVault(n *node, name string) string {
	return filepath.Join(n.store, "vaults", c.vault, name)
}

func (c *cell) read(path string) string {
	c.t.Helper()
	text, err := os.ReadFile(path)
	must(c.t, err)
	return string(text)
}

// client returns a client of a node, which verifies every answer.
func (c *cell) client(n *node) *client.Client {
	c.t.Helper()
	options := client.Options{URL: n.url, Vault: c.vault, State: client.NoState, VKey: c.vkey, Token: token, Patience: longEnough}
	if strings.HasPrefix(n.url, "https:") {
		options.HTTP = httpClient()
	}
	cl, err := client.New(options)
	must(c.t, err)
	return cl
}

func putOf(key, value string) *client.Tx {
	return new(client.Tx).Put([]byte(key), client.Bytes([]byte(value)), client.PutOptions{})
}

func (c *cell) commit(n *node, tx *client.Tx) (*client.Receipt, error) {
	c.t.Helper()
	cl := c.client(n)
	defer cl.Close()
	ctx, cancel := context.WithTimeout(c.t.Context(), longEnough)
	defer cancel()
	return cl.Commit(ctx, tx)
}

func (c *cell) put(n *node, key, value string) *client.Receipt {
	c.t.Helper()
	receipt, err := c.commit(n, putOf(key, value))
	must(c.t, err)
	return receipt
}

// has checks that a node proves a value.
func (c *cell) has(n *node, key, value string) {
	c.t.Helper()
	cl := c.client(n)
	defer cl.Close()
	found, err := cl.Get(c.t.Context(), []byte(key), record.Moment{})
	if err != nil {
		c.t.Fatalf("node %s, key %s: %v", n.name, key, err)
	}
	if string(found.Content) != value {
		c.t.Fatalf("node %s has %q under %s, expected %q", n.name, found.Content, key, value)
	}
}

// allHave checks that every node proves a value.
func (c *cell) allHave(key, value string) {
	c.t.Helper()
	for _, n := range c.nodes {
		c.has(n, key, value)
	}
}
