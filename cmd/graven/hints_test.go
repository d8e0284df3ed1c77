package main

import (
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"graven/cmd/graven/internal/cli"
	"graven/internal/format/notice"
)

// suggestFor returns a message as a run with this command line would print it. Its commands are between « and ».
func suggestFor(t *testing.T, line, marked, vault string) string {
	t.Helper()
	a := &cli.App{Out: io.Discard, Err: io.Discard, Conf: cli.Config{Env: envOf(t)}}
	words := strings.Split(line, "|")
	cmd, rest, err := rootCommand(a).Find(words)
	if err == nil {
		err = cmd.ParseFlags(rest)
	}
	if err == nil {
		err = a.Conf.Load(cmd)
	}
	if err != nil {
		t.Fatal(err)
	}
	a.Begin(cmd, usesFlag)
	var parts []any
	for i, part := range regexp.MustCompile("[«»]").Split(marked, -1) {
		if parts = append(parts, part); i%2 == 1 {
			parts[i] = notice.Run("%s", part).InVault(vault)
		}
	}
	return a.Suggest(notice.Of(parts...))
}

func TestSuggestKeepsTheFlagsOfTheRun(t *testing.T) {
	t.Parallel()
	const (
		local  = "get|a|--store|s|--vault|hr"
		remote = "get|a|--server|https://ledger.test|--token-file|t|--vkey|@k|--vault|hr"
	)
	for _, c := range []struct{ line, message, added string }{
		{"get|a", "See: «graven list»", ""},
		{local, "Create it with: «graven retention set people --encrypt» (42704)", " --store s --vault hr"},
		{local, `run "«graven keyring restore DIR»" first`, " --store s --vault hr"},
		{local, "Use «graven history KEY» to list them, or run «graven log -n 2».", " --store s --vault hr"},
		{local, "Run: «graven history 'a. b; c'». Then try again.", " --store s --vault hr"},
		{local, "Run: «graven key» >log.vkey", " --store s --vault hr"},
		{local, "Run: «graven vault create sales»", " --store s"},
		{local, "Run: «graven backup DIR»", " --store s"},
		{local, "Run: «graven status --vault sales»", " --store s"},
		{local, "Run: «graven check --store other»", ""},
		{local, "Run: «graven verify a.proof», or see: «graven put --help»", ""},
		{local, `Give the file that graven prove wrote. There is no key "graven list".`, ""},
		{local, "Run: «graven a-later-command»", ""},
		{"put|k|--actor|ann|--sign|ann.key|--lock-wait|9s", "Run: «graven hold confirm»", " --actor ann --sign ann.key"},
		{"put|k|--actor|ann", "Run: «graven log»", ""},
		{"put|k|--store|s|--actor|ann", "Run: «graven retention approve shred x --store s --vault main»", ""},
		{"restore|b|--store|s|--passphrase-file|p", "Run: «graven adopt --store s --nothing-newer»", " --passphrase-file p"},
		{"adopt|--store|s|--vault|hr", "Others are read-only; run: «graven adopt --store s --new-origin --reason TEXT»", ""},
		{local, `Destroy it, and run "«graven keyring forget»"`, " DIR --store s --vault hr"},
		{local, `Run: «graven history 'a'\\'b. c'». Then try again.`, " --store s --vault hr"},
		{remote, "Run: «graven list»", " --server https://ledger.test --vault hr --token-file t --vkey @k"},
		{remote, "Run: «graven list --vault sales»", " --server https://ledger.test --token-file t"},
		{"get|a|--server|https://ann:secret@ledger.test", "Run: «graven list»", " --server https://USER:PASSWORD@ledger.test"},
	} {
		got := suggestFor(t, c.line, c.message, "")
		if want := strings.NewReplacer("«", "", "»", c.added).Replace(c.message); got != want {
			t.Errorf("%s:\n got %s\nwant %s", c.line, got, want)
		}
	}
	got := suggestFor(t, remote, "Run: «graven repair --from BACKUP»", "")
	if want := "Run: graven repair --from BACKUP --store STORE --vault hr\nRun a command with --store STORE on the server's machine."; got != want {
		t.Errorf("a command that needs the files:\n got %s\nwant %s", got, want)
	}
	if got, want := suggestFor(t, "backup|b", "Run: «graven hold confirm»", "hr"), "Run: graven hold confirm --vault hr"; got != want {
		t.Errorf("a command for another vault:\n got %s\nwant %s", got, want)
	}
}

// TestWordsAroundACommandDoNotMatter uses wordings in which no rule of grammar would find the command or its end.
func TestWordsAroundACommandDoNotMatter(t *testing.T) {
	t.Parallel()
	for _, wording := range []string{"%s", "the file that %s again wrote", "vault other: %s FILE 7 --now", "Führen Sie (%s) aus"} {
		got := suggestFor(t, "status|--store|s", fmt.Sprintf(wording, "«graven hold list»"), "")
		if want := fmt.Sprintf(wording, "graven hold list --store s"); got != want {
			t.Errorf("got %s\nwant %s", got, want)
		}
	}
}

func TestPipedErasureReportGetsItsFlags(t *testing.T) {
	t.Parallel()
	store := filepath.Join(t.TempDir(), "store")
	mustRun(t, store, "init", "--vault", "hr")
	mustRun(t, store, "retention", "set", "people", "--encrypt", "--vault", "hr")
	mustRun(t, store, "put", "a", "main.go", "--class", "people", "--data-subject", "ann", "--vault", "hr")
	var report, notes strings.Builder
	code := runOnStore(t, store, []string{"shred", "--data-subject", "ann", "--vault", "hr"}, &report, &notes)
	if code != cli.ExitOK || !strings.Contains(report.String(), `"graven keyring rotate"`) || !strings.Contains(notes.String(), "\n  graven keyring rotate --vault hr\n") {
		t.Errorf("exit code %d\n%s%s", code, &report, &notes)
	}
}

func TestPlaintextInAStoreIsNamed(t *testing.T) {
	t.Parallel()
	if !hasCoreutils() {
		t.Skip("rescue.sh needs GNU coreutils")
	}
	dir := t.TempDir()
	store := filepath.Join(dir, "store")
	vault := filepath.Join(store, "vaults", "main")
	mustRun(t, store, "init")
	mustRun(t, store, "put", "a", filepath.Join(vault, "README.txt"))
	mustRun(t, store, "snapshot", "make")
	mustRun(t, store, "backup", "--ledger-only", filepath.Join(dir, "copy"))
	if out, code := tryRun(t, store, "check"); code != cli.ExitOK || strings.Contains(out, "note") {
		t.Fatalf("a store without strangers: exit code %d\n%s", code, out)
	}
	for out, inside := range map[string]bool{"outside": false, "store/vaults/main/OUT": true, "store/vaults/main/meta/deep": true, "store/top": true, "copy/new/OUT": true} {
		out = filepath.Join(dir, out)
		said, err := exec.CommandContext(t.Context(), "/bin/sh", filepath.Join(vault, "rescue.sh"), out).CombinedOutput()
		if _, missing := os.Stat(out); (err != nil) != inside || (missing != nil) != inside || strings.Contains(string(said), "is inside the store") != inside {
			t.Errorf("rescue.sh %s, which must be refused: %v\n%s", out, inside, said)
		}
		if inside { // as an older script leaves it
			elsewhere := filepath.Join(t.TempDir(), "out")
			rescueInto(t, vault, elsewhere)
			cli.Must(errors.Join(os.MkdirAll(filepath.Dir(out), 0o700), os.Rename(elsewhere, out)))
		}
	}
	out, code := tryRun(t, store, "check")
	if code != cli.ExitOK || !strings.Contains(out, "erasure covers: OUT, meta/deep;") || !strings.Contains(out, filepath.Join(store, "top")+" looks like") {
		t.Errorf("check: exit code %d\n%s", code, out)
	}
	for _, flags := range [][]string{nil, {"--audit-package"}} {
		into := filepath.Join(vault, "exported")
		out, code := tryRun(t, store, append([]string{"export", into}, flags...)...)
		if _, err := os.Stat(into); code != cli.ExitUsage || err == nil {
			t.Errorf("export %v into the store: exit code %d\n%s", flags, code, out)
		}
	}
}

func rescueInto(t *testing.T, vault, out string) {
	t.Helper()
	said, err := exec.CommandContext(t.Context(), "/bin/sh", filepath.Join(vault, "rescue.sh"), out).CombinedOutput()
	if err != nil {
		t.Fatalf("%v\n%s", err, said)
	}
}
