package main

import (
	"bytes"
	"errors"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"graven/cmd/graven/internal/cli"
)

// shows runs a command with both outputs on a terminal. In the pattern, a space stands for one or more, and WHEN for a time.
func (s scratchStore) shows(pattern string, words ...string) {
	s.t.Helper()
	master, tty, err := cli.OpenPty()
	cli.Must(err)
	screen := make(chan []byte)
	go func() {
		text, _ := io.ReadAll(master) // it ends with an error when the terminal is closed
		screen <- text
	}()
	runFor(s.t.Context(), s.t, append([]string{"--store", s.dir}, words...), strings.NewReader(""), tty, tty)
	err = tty.Close()
	got := strings.ReplaceAll(string(<-screen), "\r\n", "\n")
	got = regexp.MustCompile(`\r?\x1b\[K(?:[^\n]*\x1b\[K)?`).ReplaceAllString(got, "") // a slow command shows its progress
	cli.Must(errors.Join(err, master.Close()))
	pattern = strings.NewReplacer(" ", " +", "WHEN", `\d{4}-\d\d-\d\d \d\d:\d\d:\d\d`).Replace(pattern)
	if !regexp.MustCompile(pattern).MatchString(got) {
		s.t.Errorf("graven %v: expected %s, got:\n%s", words, pattern, got)
	}
}

func TestTablesOnTerminal(t *testing.T) {
	s := newScratchStore(t)
	s.ok("", "retention", "set", "people", "--encrypt")
	s.ok(strings.Repeat("x", 2048), "put", "cv", "--actor", "hr", "--reason", "hired")
	s.ok("", "delete", "cv")
	s.ok("private", "put", "cv", "--class", "people", "--data-subject", "ann")
	s.shows(`WHEN 79 B cv encrypted\n$`, "list", "--long")
	s.ok("", "shred", "--data-subject", "ann", "--partial", "--reason", "asked")
	s.ok("", "grant", "clerk", "--role", "read")
	s.shows(`^RECORD VERSION TIME \(UTC\) SIZE SHA-256 STATE ACTOR REASON\n`+
		` \d+ 3 WHEN 79 B encrypted, erased by record \d+.*\n \d+ 2 WHEN deleted.*\n \d+ 1 WHEN 2.0 KiB \w{12}… hr "hired"\n$`, "history", "cv")
	s.shows(`^KEY STATE\ncv erased by record \d+\n$`, "list")
	s.shows(`^RECORD .*\n \d+ 3 WHEN 79 B cv encrypted, erased`, "list", "--long")
	s.shows(`^$`, "list", "nothing")
	s.shows(`^RECORD TIME \(UTC\) WHAT HAPPENED\n.* gave clerk the role read\n`, "log")
	s.shows(`erased data by shredding an encryption key; reason: "asked"\n(?s:.*) hr added the document cv; reason: "hired"\n`, "log")
	s.shows(`^The vault was created with the name main\n\nrecord 0\n`, "show", "0")
	s.shows(`^ACTOR ROLES .*\nclerk read `, "grant", "list")
	s.shows(`NUMBER POSITION .*\n 1 `, "snapshot", "make")
	s.shows(`^\{"key":"cv",.*\}\n$`, "list", "-o", "json")
	s.shows(`key,seq,n,`, "list", "-o", "csv")
	if got := s.ok("", "list"); got != "cv\n" {
		t.Errorf("a pipe gets %q", got)
	}
}

func TestLogDescribesSQLOnTerminal(t *testing.T) {
	s := newScratchStore(t)
	for _, statement := range []string{"CREATE TABLE a (id int PRIMARY KEY)", "INSERT INTO a VALUES (7)", "ALTER TABLE a RENAME TO b", "DROP TABLE b"} {
		s.ok("", "sql", statement)
	}
	s.shows(`created the table a\n.*added a row to the table a .*id=7.*\n.*renamed the table a to b\n.*dropped the table b\n$`, "log", "--kind", "tx", "--from", "0")
	s.shows(`dropped the table b\n.*renamed the table a to b\n.*to the table a .*\n.*created the table a\n$`, "log", "--kind", "tx")
	if got := s.ok("", "log") + s.ok("", "show", "0"); strings.Contains(got, "The vault") {
		t.Errorf("a pipe gets %q", got)
	}
}

func TestDamageNamesTheKeyFirst(t *testing.T) {
	s, saved := newScratchStore(t), t.TempDir()
	s.ok("signed by both", "put", "contract")
	s.ok("", "backup", "--ledger-only", saved)
	block := filepath.Join(s.dir, "vaults/main/blocks/open/main-00000000.blk")
	content, err := os.ReadFile(block)
	cli.Must(errors.Join(err, os.WriteFile(block, bytes.Replace(content, []byte("both"), []byte("none"), 1), 0o600)))
	s.shows(`(?s)graven repair --from BACKUP --store '?`+regexp.QuoteMeta(s.dir), "check")
	s.shows(`(?s)graven check --store `, "get", "contract")
	for _, words := range [][]string{{"check"}, {"status"}, {"get", "contract"}, {"backup", "--ledger-only", t.TempDir()}, {"repair", "--from", saved}} {
		s.shows(`(?s)key "?contract.*sha256:`, words...)
	}
}

func TestPackageVerdictOnTerminal(t *testing.T) {
	s, folder := newScratchStore(t), filepath.Join(t.TempDir(), "package")
	s.ok("text", "put", "cv")
	s.ok("", "export", folder, "--audit-package")
	vkey, _, _ := strings.Cut(s.ok("", "key"), "\n")
	s.shows(`Verified as genuine.*\nThis package contains all documents and tables, as of WHEN UTC \(1 file, counting versions and notes such as reasons\).\nIt is intact: .*\nThis rests on .*\n`, "verify", folder, "--vkey", vkey)
	if got := s.ok("", "verify", folder, "--vkey", vkey); !strings.HasPrefix(got, "verified\n\nselection  the whole vault\n") {
		t.Errorf("a pipe gets %q", got)
	}
	cli.Must(os.WriteFile(filepath.Join(folder, "added.txt"), nil, 0o600))
	s.shows(`Verification failed.*\ngraven: .*added.txt`, "verify", folder, "--vkey", vkey)
}
