package matrix

import (
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"time"

	"graven/internal/format/proof/tsa/tsatest"
)

type snapshot struct {
	Number   uint64
	Manifest string
	Pages    bool
}

// awaitSnapshot waits until a node lists exactly this snapshot.
func (c *cell) awaitSnapshot(n *node, want snapshot) {
	c.t.Helper()
	eventually(c.t, func() error {
		var got snapshot
		if c.decode(c.at(n, "snapshot", "list", "-o", "json"), &got); got != want {
			return fmt.Errorf("node %s lists %+v, expected %+v", n.name, got, want)
		}
		return nil
	})
}

func testSnapshots(c *cell) {
	c.put(c.entry, "k", "v")
	var made snapshot
	if c.decode(c.admin("snapshot", "make", "-o", "json"), &made); !made.Pages {
		c.t.Fatalf("the snapshot has no state pages: %+v", made)
	}
	c.put(c.entry, "k", "a later value")
	for _, n := range c.nodes {
		c.awaitSnapshot(n, made)
		var report struct {
			OK    bool
			Pages bool `json:"state_from_pages"`
		}
		if c.decode(c.at(n, "snapshot", "verify", "-o", "json"), &report); !report.OK || !report.Pages {
			c.t.Errorf("node %s reports %+v", n.name, report)
		}
	}
	c.admin("snapshot", "drop", fmt.Sprint(made.Number))
	made.Pages = false
	for _, n := range c.nodes {
		c.awaitSnapshot(n, made)
	}
}

func testBackup(c *cell) {
	for _, n := range c.nodes { // each node adds to the backup of the one before
		c.put(c.entry, n.name, "saved by "+n.name)
		c.at(n, "backup", "--ledger-only", c.file("backup"))
		restored := c.file("restored-" + n.name)
		c.local(c.t, "--store", restored, "--vault", c.vault, "restore", "--ledger-only", c.file("backup"), "--vkey", c.vkey)
		c.contains(c.local(c.t, "--store", restored, "--vault", c.vault, "get", n.name), "saved by "+n.name)
	}
}

// findInBlocks returns the block file of a node that has some text, and its offset. The name is empty if there is none.
func (c *cell) findInBlocks(n *node, text string) (name string, offset int) {
	c.t.Helper()
	must(c.t, filepath.WalkDir(c.inVault(n, "blocks"), func(path string, e fs.DirEntry, err error) error {
		if err == nil && e.Type().IsRegular() {
			if i := strings.Index(c.read(path), text); i >= 0 {
				name, offset = path, i
			}
		}
		return err
	}))
	return name, offset
}

func testCheck(c *cell) {
	const value = "a value that will be damaged"
	c.put(c.entry, "k", value)
	c.allHave("k", value)
	for _, n := range c.nodes {
		c.contains(c.at(n, "check"), "ok")
	}
	name, offset := c.findInBlocks(c.entry, value)
	block, err := os.OpenFile(name, os.O_WRONLY, 0)
	must(c.t, err)
	defer func() {
		_, err := block.WriteAt([]byte(value[:1]), int64(offset))
		must(c.t, errors.Join(err, block.Close()))
	}()
	_, err = block.WriteAt([]byte("A"), int64(offset))
	must(c.t, err)
	c.contains(c.failsAt(c.entry, exitFailed, "check"), filepath.Base(name))
}

func testReadLedger(c *cell) {
	c.put(c.entry, "people/ada", "born in 1815")
	alice := c.write(c.t, c.file("token"), firstLine(c.admin("grant", "alice", "--role", "read")))
	c.admin("policy", "set", "--reads", "strict", "--purpose", "wanted")
	for _, n := range c.nodes {
		c.contains(c.local(c.t, c.through(n, alice, []string{"--read-for", "care at " + n.name, "get", "people/ada"})...), "1815")
	}
	auditor := *c // the read ledger has a key of its own
	auditor.vkey = firstLine(c.local(c.t, "--store", c.entry.store, "--vault", c.vault+".reads", "key"))
	for _, n := range c.nodes {
		list := auditor.at(n, "--read-for", "audit", "reads", "--by", "alice", "-o", "json")
		for _, reader := range c.nodes {
			c.contains(list, "care at "+reader.name)
		}
	}
}

func testSQL(c *cell) {
	for _, statement := range []string{"CREATE TABLE orders (id int PRIMARY KEY, name text)", "INSERT INTO orders VALUES (1, 'pears'), (2, 'plums')"} {
		if a, text := c.entry.request(c.t, http.MethodPost, "/sql/"+c.vault, fmt.Sprintf(`{"sql":%q}`, statement)); a.StatusCode != http.StatusOK {
			c.t.Fatalf("%s: %s, %s", statement, a.Status, text)
		}
	}
	for _, n := range c.nodes {
		c.contains(c.at(n, "sql", "SELECT name FROM orders WHERE id = 2"), "plums") // the command verifies the rows
		_, text := n.request(c.t, http.MethodPost, "/sql/"+c.vault, `{"sql":"SELECT graven_prove('SELECT * FROM orders')"}`)
		var answer struct{ Rows [][]string }
		if c.decode(text, &answer); len(answer.Rows) != 1 {
			c.t.Fatalf("node %s answers %s", n.name, text)
		}
		rows := answer.Rows[0][0]
		c.contains(c.local(c.t, "verify", c.write(c.t, c.file("proof"), rows), "--vkey", c.vkey), "pears")
		if n == c.entry {
			c.fails(exitFailed, "verify", c.write(c.t, c.file("forged"), strings.ReplaceAll(rows, "pears", "beans")), "--vkey", c.vkey)
		}
	}
}

func testTimestamps(c *cell) {
	authority := tsatest.New(time.Now)
	server := httptest.NewServer(authority)
	defer server.Close()
	root := c.write(c.t, c.file("root"), string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: authority.Root.Raw})))
	c.admin("timestamp", "set", "--tsa", server.URL, "--tsa-root", root)
	c.put(c.entry, "k", "v")
	c.admin("timestamp", "now")
	for _, n := range c.nodes {
		file := c.file(n.name + ".proof")
		c.at(n, "prove", "k", "--stamped", "--out", file)
		c.local(c.t, "verify", file, "--vkey", c.vkey, "--subject", "k", "--tsa-root", root)
	}
	c.awaitStatus("safeguard  time stamp  ok; last success")
	c.admin("timestamp", "off")
}
