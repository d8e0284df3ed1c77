package main

import (
	"io"
	"path/filepath"
	"strings"
	"testing"

	"github.com/creack/pty"
)

// TestSQLOnTerminal types statements, one of them over two lines and one that is wrong.
func TestSQLOnTerminal(t *testing.T) {
	t.Parallel()
	store := filepath.Join(t.TempDir(), "store")
	mustRun(t, store, "init")
	cmd := command(t, store, "sql")
	tty, err := pty.Start(cmd)
	if err != nil {
		t.Fatal(err)
	}
	defer tty.Close()
	if _, err := io.WriteString(tty, "CREATE TABLE a (id int PRIMARY KEY);\nINSERT INTO a\nVALUES (4711);\nSELECT * FROM b;\nSELECT id * 2 FROM a;\n\\q\n"); err != nil {
		t.Fatal(err)
	}
	said, _ := io.ReadAll(tty) // it ends with an error when the other side is closed
	if err := cmd.Wait(); err != nil {
		t.Error(err)
	}
	for _, want := range []string{"main=> ", "main-> ", "INSERT 0 1", `relation "b" does not exist`, "9422"} {
		if !strings.Contains(string(said), want) {
			t.Errorf("%q is missing in\n%s", want, said)
		}
	}
}

// What is verified says nothing that only a name says.
func TestVerifiedRowsQuoteTheTable(t *testing.T) {
	t.Parallel()
	s := newScratchStore(t)
	s.ok("", "sql", `CREATE TABLE "a with id > 100" (id int PRIMARY KEY); INSERT INTO "a with id > 100" VALUES (1)`)
	file := saveFile(t, "rows.proof", s.ok("", "sql", `SELECT graven_prove('SELECT * FROM "a with id > 100"')`))
	wantParts(t, s.ok("", "verify", file, "--vkey", strings.Fields(s.ok("", "key"))[0]), `the whole table "a with id > 100",`)
}
