package main

import (
	"bytes"
	"errors"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"graven/cmd/graven/internal/cli"
	"graven/internal/testkit/proctest"
)

// scratchFile writes a private file in a new folder.
func scratchFile(t *testing.T, text string) string {
	name := filepath.Join(t.TempDir(), "file")
	cli.Must(os.WriteFile(name, []byte(text), 0o600))
	return name
}

func TestWritesAnswerInWords(t *testing.T) {
	t.Parallel()
	s, file := newScratchStore(t), scratchFile(t, "text")
	s.shows(`^stored report.pdf, version 1 \(record 2\)\n$`, "put", "report.pdf", file)
	s.shows(`^stored report.pdf, version 2 \(record 4\)\n$`, "put", "report.pdf", file, "--id", "a", "--reason", "again")
	s.shows(`^marked report.pdf as deleted; its history is kept \(record 6\)\n$`, "delete", "report.pdf")
	s.shows(`^already stored report.pdf, version 2 \(record 4\); nothing new`, "put", "report.pdf", file, "--id", "a", "--reason", "again")
	s.shows(`^stored a value without a key \(record 8\)\n$`, "append", file)
	s.shows(`stored 1 file \(record 10\)\n`, "import", filepath.Dir(file))
	s.shows(`\nplaced the legal hold suit on the document report.pdf \(record \d+\)\n$`, "hold", "place", "suit", "--key", "report.pdf", "--reason", "r")
	s.shows(`^\{"seq":\d+,`, "put", "k", file, "--json")
	s.shows(`^\{"v":1,.*\}\n$`, "show", "2", "--raw")
}

func TestWritesThroughAServerAnswerInWords(t *testing.T) {
	t.Parallel()
	setEnv(t, "LOGNAME", "sam")
	s, file := newScratchStore(t), scratchFile(t, "text")
	vkey, writer := scratchFile(t, s.ok("", "key")), scratchFile(t, s.ok("", "grant", "feeder", "--role", "append"))
	_, server := startServer(t, s.dir, "serve", "--listen", "127.0.0.1:0")
	s.shows(`^stored k, version 1 \(record \d+\)\n$`, "put", "k", file)
	for version, token := range []string{scratchFile(t, server.Token), writer} {
		var out, notes strings.Builder
		runFor(t.Context(), t, []string{"put", "k", file, "--server", server.URL, "--vkey", vkey, "--token-file", token}, nil, cli.Screen{Writer: &out}, &notes)
		if want := "stored k, version " + uintText(uint64(version+2)) + " (record "; !strings.HasPrefix(out.String(), want) || notes.Len() > 0 {
			t.Errorf("got %q and %q, expected %q", &out, &notes, want)
		}
	}
	s.ok("", "put", "later", file) // readers of the files see all earlier writes after a local one
	s.shows(`feeder\n.* admin\n.* sam\n$`, "history", "k")
}

func TestLoginNameIsTheActor(t *testing.T) {
	t.Parallel()
	setEnv(t, "LOGNAME", "sam")
	s, file := newScratchStore(t), scratchFile(t, "text")
	writesAs := func(s scratchStore, actor string, words ...string) {
		t.Helper()
		s.shows(``, words...)
		if got := s.ok("", "log", "--kind", "tx", "-n", "1", "--json"); !strings.Contains(got, `"actor":"`+actor+`"`) || !strings.Contains(got, words[1]) && words[0] == "put" {
			t.Errorf("graven %v: expected the actor %q, got %s", words, actor, got)
		}
	}
	writesAs(s, "sam", "put", "plain", file)
	writesAs(s, "", "put", "opted-out", file, "--actor", "")
	writesAs(s, "sam", "sql", "CREATE TABLE t (id int PRIMARY KEY)")
	writesAs(s, "ann", "put", "named", file, "--actor", "ann")
	writesAs(s, "sam", "events", "add", "app", file)
	writesAs(s, "", "put", "with-id", file, "--id", "1")
	writesAs(s, "sam", "retention", "set", "people", "--encrypt")
	cli.Must(os.WriteFile(filepath.Join(s.dir, "graven.toml"), []byte(`actor = ""`), 0o600))
	writesAs(s, "", "put", "empty-setting", file)

	signed := newScratchStore(t)
	key := signed.ok("", "keygen", "sam", "--out", filepath.Join(t.TempDir(), "sam.skey"))
	signed.ok("", "policy", "set", "--key", "sam="+strings.TrimSpace(key))
	writesAs(signed, "", "put", "sam-must-sign", file)

	approved := newScratchStore(t)
	approved.ok("", "retention", "approvers", "ann", "bob", "--for", "release")
	writesAs(approved, "", "put", "has-approvers", file)
}

func TestNamesAreReadableOnTerminal(t *testing.T) {
	t.Parallel()
	s, file := newScratchStore(t), scratchFile(t, "text")
	for name, note := range map[string]string{
		"Müller": "", "契約書": "", "O’Neill": "", "plan😀": "",
		"Mu\u0308ller": "separate accent at 3", "10.00\u202fAM.png": "narrow no-break space at 6", "a\u00a0b": "no-break space at 2",
		"❤\ufe0f": `U\+FE0F at 2`, "👩\u200d💻": `U\+200D at 2`, "p\u0430y": "non-Latin letter at 2",
	} {
		bracketed := ""
		if note != "" {
			bracketed, note = ` \[`+note+`\]`, " "+note
		}
		s.shows(`^stored `+name+bracketed+`, version 1`, "put", name, file)
		s.shows(`\n`+name+note+`\n$`, "list", name)
		s.shows(`added the document "`+name+`"`+bracketed+`\n$`, "log", name)
	}
	s.shows(`\nMu\x{308}ller .*\nMüller\n$`, "list", "--match", "müller")
	s.shows(`AM.png`, "list", "--match", "10.00 am")
	s.shows(`with: graven list --match '10.00 AM.png' --store `, "get", "10.00 AM.png")
	s.shows(`open a\x{202f}b: no such file`, "put", "k", "a\u202fb")
	s.shows(`Neill`, "list", "--match", "o'neill")
	for name, escaped := range map[string]string{"a\u202eb": "202e", "a\x1bb": "1b", "a\u200db": "200d", "a\ufe0fb": "fe0f"} {
		s.shows(`^stored b64:\S+, version 1`, "put", name, file)
		s.shows(`^KEY\nb64:\S+\n$`, "list", name)
		s.shows(`"a\\u\{`+escaped+`\}b"`, "log", name)
	}
	s.ok("", "put", "a” as deleted")
	s.shows(`"a\\u\{201d\} as deleted"`, "log", "-n", "1")
}

func TestLogLeavesOutCommitsOnTerminal(t *testing.T) {
	t.Parallel()
	s := newScratchStore(t)
	s.ok("", "put", "a")
	s.ok("", "put", "b")
	s.shows(`HAPPENED\n 4 .* b\n 2 .* a\n$`, "log", "-n", "2")
	s.shows(`HAPPENED\n 5 .* committed .*\n 4 .* b\n$`, "log", "-n", "2", "--no-commits=false")
	s.shows(`HAPPENED\n 5 .* committed .*\n 3 `, "log", "--kind", "commit")
}

func TestCheckHintsAtTheKeyOfADamagedLine(t *testing.T) {
	t.Parallel()
	for _, damaged := range []string{`"actor":"eve"`, `"actor"!"bob"`} {
		s := newScratchStore(t)
		s.ok("", "put", "before")
		s.ok("", "put", "report", "--actor", "bob")
		s.ok("", "put", "after")
		log := filepath.Join(s.dir, "vaults/main/log/log-0000000000000000.jsonl")
		cli.Must(os.WriteFile(log, bytes.Replace(readFile(t, log), []byte(`"actor":"bob"`), []byte(damaged), 1), 0o600))
		s.shows(`^damaged probably key "report", written by record 4 \(vault main\)\n This is only a hint`, "check")
		if _, out, _ := s.run(nil, "check"); strings.Contains(out, "probably") || strings.Contains(out, "…") {
			t.Errorf("a pipe gets %q", out)
		}
	}
}

func TestGrantMakesAPersonsTokenFilePrivate(t *testing.T) {
	t.Parallel()
	s, name := newScratchStore(t), scratchFile(t, "")
	file, err := os.OpenFile(name, os.O_WRONLY, 0)
	cli.Must(errors.Join(err, os.Chmod(name, 0o644)))
	runFor(t.Context(), t, []string{"grant", "ci", "--role", "read", "--store", s.dir}, nil, file, cli.Screen{Writer: io.Discard})
	cli.Must(file.Close())
	if token, err := cli.ReadSecret("--token-file", name); err != nil || token == "" {
		t.Errorf("the token %q: %v", token, err)
	}
}

func TestInterruptIsNamedOnce(t *testing.T) {
	t.Parallel()
	if got := (cli.SignalError{Signal: syscall.SIGINT}).Error(); got != "interrupted" {
		t.Errorf("got %q", got)
	}
}

func TestDemoEndsInAConsole(t *testing.T) {
	t.Parallel()
	temp := t.TempDir()
	cmd := command(t, "", "demo", t.TempDir(), "--console")
	cmd.Env = append(cmd.Env, "TMPDIR="+temp)
	demo := proctest.Start(t, cmd)
	said := map[string]string{}
	for said["key"] == "" {
		name, value, _ := strings.Cut(demo.Line(t), " ")
		said[name] = strings.TrimSpace(value)
	}
	page, err := http.Get(said["web"])
	if err != nil || page.Body.Close() != nil || page.StatusCode != http.StatusOK || !strings.HasPrefix(said["web"], "http://127.0.0.1:") {
		t.Fatalf("%s: %v, %v", said["web"], page, err)
	}
	setEnv(t, "GRAVEN_TOKEN", said["token"])
	for want, words := range map[string][]string{
		"legal  reason: \"second amendment": {"history", "contracts/office-lease.txt"},
		"plums":                             {"sql", "SELECT item FROM orders"},
		"wrong password":                    {"events", "search", "sign-ins"},
		"letters/delivery.txt":              {"shred", "--data-subject", "customer-17", "--dry-run"},
		"60 days":                           {"retention", "show", "invoices/paid/1001.txt"},
	} {
		got := mustRun(t, "", append(words, "--server", strings.TrimSuffix(said["web"], "/console/"), "--vkey", said["key"])...)
		if !strings.Contains(got, want) {
			t.Errorf("graven %v: expected %q in %s", words, want, got)
		}
	}
	cli.Must(cmd.Process.Signal(os.Interrupt))
	err = demo.Wait()
	if left, _ := os.ReadDir(temp); err != nil || len(left) > 0 || demo.Logged() != "" {
		t.Errorf("after Ctrl-C: %v, files %v, %s", err, left, demo.Logged())
	}
}

func TestManualFindsEveryTask(t *testing.T) {
	t.Parallel()
	for page := range taskPages {
		if manualPages()[page] == "" {
			t.Errorf("the manual has no page %s", page)
		}
	}
}
